# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server for arm64, under qemu-user, in a cluster with two for amd64."""
import unittest
from pathlib import Path

import scenario
from scenario import START, data_node, harness, pc
from scratch_root import run

EMULATED = Path(harness.ROOT, "build/static-test/emulated/bin")


def points(numbers):
    return [f'm,s=é{n % 7} v={(-1) ** n * n ** 5}i,f={n / -7},b={n % 3 == 0},t="ÿ{n}" {START + n * n}' for n in numbers]


class MixedCluster(unittest.TestCase):
    def test_it_joins_leads_and_moves_a_shard(self):
        self.assertIn("linux/arm64", run(EMULATED / "influxd-meta", "version"))
        with scenario.Cluster() as cluster:
            emulated = cluster.nodes[2]
            emulated.bin_dir = str(EMULATED)
            cluster.form().place_as_the_reference()
            with harness.Writers(cluster.nodes, 1) as writers:
                writers.wait_progress(20)
                cluster.must("transfer-leader", emulated.http)
                writers.wait_progress(20)
            self.assertIs(cluster.leader(), emulated)
            settings = data_node.Settings(quick_handoff=True)
            (source,) = cluster.join_data(1, settings)
            cluster.create_database("db", copies=1)
            source.write("db", points(range(3000)))
            (shard,) = cluster.shards("db")
            # The HTTP API accepts unsigned values only in special builds.
            source.write_shard("db", shard, [b"unsigned u=18446744073709551615u %d" % START])
            # With a tombstone, the leader must decode and encode the blocks.
            source.flush_shard(shard)
            source.query(f"DELETE FROM m WHERE time < {START + 100 * 100}", "db")
            before = source.read_shard("db", shard)
            self.assertEqual(len(before), 4 * 2900 + 1)
            (destination,) = cluster.join_data(1, settings)
            run(EMULATED / "influxd-ctl", "-bind", emulated.http, "move-shard", source.tcp, destination.tcp, str(shard))
            pc.wait_for("the shard has moved", lambda: cluster.shards("db") == {shard: [destination]}, 120, 0.5)
            self.assertEqual(destination.read_shard("db", shard), before)
            cluster.wait_for_count("db", 2900)
            self.assertIs(cluster.leader(), emulated)
            cluster.check_whole(acknowledged=writers.acknowledged())
            # The other architecture reads its files.
            emulated.kill()
            emulated.bin_dir = harness.BIN
            emulated.start()
            cluster.check_whole(acknowledged=writers.acknowledged())


if __name__ == "__main__":
    scenario.REAL = data_node.real_program()
    harness.main()
