# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The influxd-ctl of the last release, which scripts/build_released builds, works against today's servers."""
import unittest
from pathlib import Path

import operator_kit as kit
import restore_kit
import scenario
from scenario import harness, pc

import released


class LastTool(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(kit.Cluster(3, {"move-grace": "1s"})).form()
        self.cluster.join_data(3, kit.QUICK)
        restore_kit.fill(self.cluster, "db")
        pc.wait_for("every disk is marked", lambda: all(node.markers() for node in self.cluster.data), 30)
        self.expected = restore_kit.values_of(self.cluster, "db")
        self.cluster.bin_dir = released.programs(released.LAST)

    def test_it_restores_the_points_and_the_metadata_of_its_own_backup(self):
        directory = restore_kit.back_up(self.cluster)
        self.cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", directory)
        restore_kit.drop(self.cluster, "db")
        self.cluster.must("restore", "-y", "-db", "db", directory)
        for name in ("db", "copy"):
            self.assertEqual(restore_kit.values_of(self.cluster, name), self.expected, name)

        assigned = self.cluster.metadata()["MaxShardID"]
        rules = self.cluster.leader().get_json("/placement")
        (saved,) = Path(restore_kit.back_up(self.cluster, "-strategy", "only-meta", name="metadata")).glob("*.meta")
        self.cluster.must("restore", "-meta-only-overwrite-force", "-y", str(saved))
        self.assertEqual(self.cluster.leader().get_json("/placement"), rules)
        self.assertLess(self.cluster.metadata()["MaxShardID"], assigned + 2**32, "a backup had a false MaxShardID")
        self.cluster.bin_dir = harness.BIN
        self.cluster.must("restore", "-y", "-db", "db", "-newdb", "again", directory)
        self.assertEqual(restore_kit.values_of(self.cluster, "again"), self.expected)

    def test_it_drains_and_removes_a_node(self):
        leaving = next(iter(self.cluster.shards("db").values()))[0]
        for command in ("show", "show-shards", "jobs", "events"):
            self.cluster.must(command)
        self.cluster.must("drain", "-y", "-wait", "1m", leaving.tcp)
        self.cluster.must("remove-data", leaving.tcp)
        self.assertEqual(len(self.cluster.metadata()["DataNodes"]), 2)
        self.assertEqual(restore_kit.values_of(self.cluster, "db"), self.expected)


if __name__ == "__main__":
    scenario.main()
