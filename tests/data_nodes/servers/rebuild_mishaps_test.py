# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Mishaps around a rebuild: old hosts that return, early clients, more nodes, wrong clocks and doubtful backups."""
import dataclasses
import os
import re
import shutil
import time
import unittest
from unittest import mock

import operator_kit
import restore_kit as kit
import scenario
import status_kit
from scenario import DAY, START, data_node, pc
from wrong_clock_test import FAKETIME, set_ahead


class Mishaps(unittest.TestCase):
    def new_cluster(self, data_nodes, settings=status_kit.DEFAULTS, names_of=None):
        cluster = self.enterContext(operator_kit.Cluster(1))
        if names_of:
            cluster.nodes[0].http, cluster.nodes[0].raft = names_of.nodes[0].http, names_of.nodes[0].raft
        cluster.form().join_data(data_nodes, settings)
        return cluster

    def old_cluster(self, settings=status_kit.DEFAULTS):
        """The shards' ids are not in the order of their databases, in which a restore assigns ids."""
        old = self.new_cluster(2, settings)
        for name in ("a", "b"):
            old.create_database(name)
        for name in ("b", "a"):
            old.data[0].write(name, data_node.points(10, START) + data_node.points(10, START + DAY), consistency="all")
        return old, kit.back_up(old)

    def test_the_queue_of_an_old_node_reaches_no_database(self):
        for index in ("inmem", "tsi1"):
            settings = dataclasses.replace(operator_kit.QUICK, index=index)
            old, directory = self.old_cluster(settings)
            survivor, lost = old.data
            lost.kill()
            survivor.write("b", data_node.points(5, START + 100 * 10**9))
            pc.wait_for("the write is queued", survivor.handoff_queues)
            survivor.stop()
            old.nodes[0].kill()
            new = self.new_cluster(2, settings, names_of=old)
            new.must("restore", "-cluster", "-y", directory)
            before = [kit.values_of(new, name) for name in ("a", "b")]
            survivor.start()
            time.sleep(5)  # Several attempts of the handoff.
            self.assertEqual([kit.values_of(new, name) for name in ("a", "b")], before)
            self.assertGreater(min(new.shards("a")), max(survivor.shards()) + 10**6)
            self.doCleanups()

    def test_each_rebuild_passes_the_ids_of_the_earlier_ones(self):
        old, directory = self.old_cluster()
        highest = old.metadata()["MaxShardID"]
        for rebuild in range(4):
            new = self.new_cluster(1)
            new.must("restore", "-cluster", "-y", directory)
            new.data[0].write("a", data_node.points(1, START + 9 * DAY))
            self.assertGreater(min(new.shards("a") | new.shards("b")), highest)
            new.wait_for_count("a", 21)
            highest = new.metadata()["MaxShardID"]
            if rebuild == 1:
                directory = kit.back_up(new)
        old.must("restore", "-y", "-db", "a", "-newdb", "c", os.path.join(old.root, "backup"))
        self.assertLess(max(old.shards("c")), 100, "a cluster's own backup needs no gap")

    def test_the_plan_warns_of_a_new_split_and_its_remedy_works(self):
        old, _ = self.old_cluster()
        directory, new = kit.back_up(old.spread()), self.new_cluster(2)

        def warnings():
            return new.ctl("restore", "-cluster", "-dry-run", directory).stderr
        self.assertEqual(warnings(), "")
        new.join_data(1, status_kit.DEFAULTS)
        self.assertRegex(warnings(), "will split databases a, b over 3 data nodes.*`placement together -db NAME`")
        new.must("restore", "-cluster", "-y", directory)
        for database in ("a", "b"):
            new.must("placement", "together", "-db", database)
        new.must("rebalance", *operator_kit.TO_THE_END)
        self.assertEqual(len({frozenset(owners) for owners in new.shards("a").values()}), 1)
        self.assertEqual({node.count("a") for node in new.data for _ in range(120)}, {20})

    def test_the_advice_keeps_the_points_of_an_early_client(self):
        _, directory = self.old_cluster()
        new = self.new_cluster(2)
        new.create_database("a")
        new.data[0].write("a", data_node.points(7, START + 5 * DAY), consistency="all")
        (low,) = new.shards("a")
        for flags in (["-cluster"], ["-db", "b"]):
            self.assertIn(f"the ids of shard {low} of database a;",
                          new.ctl("restore", *flags, "-dry-run", directory).stderr)
        refused = new.ctl("restore", "-cluster", "-y", directory)
        advice = refused.stderr.replace("NEW-DIRECTORY", os.path.join(new.root, "early")).replace("NAME", "a")
        save, merge = re.findall("`(.*?)`", advice)
        new.must(*save.split())
        kit.drop(new, "a")
        new.must("restore", "-cluster", "-y", directory)
        new.must(*merge.split(), "-y")
        new.wait_for_count("a", 27)
        self.assertGreater(min(new.shards("a")), 10**6)

    @unittest.skipUnless(FAKETIME, "libfaketime is missing")
    def test_a_backup_from_the_future_gives_a_warning_and_no_false_age(self):
        cluster, directory = self.old_cluster()
        (server,) = cluster.nodes
        ordinary = dict(server.environment)
        server.stop()
        set_ahead(server, 60 * 24)
        server.start()
        cluster.leader()
        began = time.time()
        with mock.patch.object(pc, "CTL_ENVIRONMENT", server.environment):
            cluster.must("backup", directory)
        server.stop()
        server.environment = ordinary
        server.start()
        found = status_kit.wait_status(cluster, "the backup ages", lambda each: each["last_backup"]["age_seconds"] > 2)
        self.assertLessEqual(found["last_backup"]["age_seconds"], time.time() - began)
        (stamp,) = re.findall(rb"\nalmanac_last_complete_backup_timestamp_seconds (\S+)",
                              pc.request(server.http, "GET", "/metrics")[2])
        self.assertTrue(began < float(stamp) < time.time(), stamp)

        later = cluster.ctl("backup", directory)
        self.assertEqual(later.returncode, 0, later)
        self.assertRegex(later.stderr, r"is 14\d\dh\w+ ahead of this machine's clock.*new directory")
        shutil.rmtree(directory)
        self.assertNotIn("clock", cluster.ctl("backup", directory).stderr)

    def test_the_status_notes_doubts_until_a_complete_backup(self):
        cluster, directory = self.old_cluster()

        def notes():
            return [note["text"] for note in status_kit.status(cluster)["notes"] if note["code"] == "backup-doubts"]
        self.assertEqual(notes(), [])
        cluster.data[1].stop()
        self.assertEqual(cluster.ctl("backup", directory).returncode, 3)
        cluster.data[1].start()
        kit.back_up(cluster, "-db", "a", name="part")
        newest = max(name for name in os.listdir(directory) if name.endswith(".manifest"))
        self.assertEqual(notes(), [f"the newest backup, {newest}, may lack points of 4 shards"])
        self.assertIn(newest, cluster.ctl("status").stdout)
        cluster.must("backup", directory)
        self.assertEqual(notes(), [])


if __name__ == "__main__":
    scenario.main()
