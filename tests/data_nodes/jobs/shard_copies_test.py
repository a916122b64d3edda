# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""How a data node treats its own copies of shards. The tests of moves rely on the fake doing the same."""
import concurrent.futures
import unittest

import scenario
from scenario import START, data_node, pc, shard_load

QUICK = data_node.Settings(quick_handoff=True)


class ShardCopies(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(scenario.Cluster(size=1))
        # The leader must leave the copies as the nodes make them.
        self.cluster.nodes[0].environment |= {"INFLUXDB_SHARDS_AUTO_REFILL": "false",
                                              "INFLUXDB_SHARDS_AUTO_REPAIR": "false"}
        self.cluster.form()
        self.first, self.second = self.cluster.join_data(2, QUICK)
        self.cluster.create_database("db", copies=2, shard_duration="5200w")
        self.first.write("db", f"m v=1 {START}", consistency="all")
        (self.shard,) = self.cluster.shards("db")

    def test_reads_writes_and_listings(self):
        node, before = self.first, self.first.shards()[self.shard]
        node.write_shard("db", self.shard, [r'a\ b,k=v\,w f=-0.5,i=-7i,u=7u,b=t,s="q\"\\" -1'])
        written = {(rb"a\ b,k=v\,w", field, -1): value
                   for field, value in {b"f": -0.5, b"i": -7, b"u": 7, b"b": True, b"s": b'q"\\'}.items()}
        self.assertEqual(node.read_shard("db", self.shard), {(b"m", b"v", START): 1.0, **written})
        self.assertEqual(self.second.read_shard("db", self.shard), {(b"m", b"v", START): 1.0})
        after = node.shards()[self.shard]
        self.assertGreater(after["size"], before["size"])
        self.assertNotEqual(after["last-modified"], before["last-modified"])
        with self.assertRaisesRegex(data_node.RequestError, "partial write|type conflict"):
            node.write_shard("db", self.shard, ["m v=1i 5"])

        node.wipe_shard(self.shard)
        self.assertEqual((node.shards(), node.read_shard("db", self.shard)), ({}, {}))
        self.assertEqual(node.shard_files("db", self.shard), [])

        self.second.stop()
        self.second.damage_shard("db", self.shard)
        self.second.start()
        self.assertEqual((self.second.shards(), self.second.read_shard("db", self.shard)), ({}, {}))
        self.assertTrue(self.second.shard_files("db", self.shard))

    def test_late_handoff_creates_the_shard_again(self):
        queue = (self.cluster.node_id(self.second), self.shard)
        with shard_load.Load([self.first], "db") as load:
            load.wait_for(20)
            self.cluster.wait_complete(load)   # A write is acknowledged before the second owner has it.
            self.second.kill()
            self.second.wipe()
            load.wait_for(50)
        self.assertEqual(self.first.handoff_queues(), {queue})
        self.assertEqual(self.cluster.missing(load), {})
        self.second.start()
        pc.wait_for("the queue is gone", lambda: not self.first.handoff_queues(), 30, 0.2)
        lost = self.cluster.missing(load)[self.shard, self.second.name]
        self.assertGreaterEqual(lost, 20)
        self.assertLessEqual(lost, len(load.acknowledged) - 40)

    def test_a_copy_replaces_files_of_the_same_name(self):
        self.second.write_shard("db", self.shard, ["m v=2 2"])
        # A copy makes its source write a file, and the first file has the same name on both nodes.
        self.first.wipe_shard(self.shard)
        self.first.copy_shard(self.second, "db", self.shard)
        self.second.wipe_shard(self.shard)
        self.second.write_shard("db", self.shard, ["m v=3 3"])
        self.first.copy_shard(self.second, "db", self.shard)
        self.assertEqual(self.first.read_shard("db", self.shard), {(b"m", b"v", 3): 3.0})

    def test_the_listing_waits_for_a_copy(self):
        def is_blocked():
            try:
                self.second.shards(timeout=0.5)
            except TimeoutError:
                return True
            return False
        self.first.pause()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            copy = pool.submit(self.second.copy_shard, self.first, "db", self.shard)
            try:
                pc.wait_for("ListShards blocks", is_blocked)
            finally:
                self.first.resume()
            copy.result()
        self.assertIn(self.shard, self.second.shards())


if __name__ == "__main__":
    scenario.main()
