# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The leader finds a copy that has failed to open before any listing. A client's error makes it create no shard."""
import dataclasses
import time
import unittest

import operator_kit as kit
import scenario
from job_kit import DATABASE, lines
from scenario import DAY, START, data_node, pc
from status_kit import codes, wait_status


class UnseenCopies(unittest.TestCase):
    def begin(self, count):
        """Returns tsi1 nodes. The database "dormant" has an inmem copy on each, and shards that were never written."""
        self.cluster = self.enterContext(kit.Cluster(1, {"node-statistics": "on"}))
        nodes = self.cluster.begin(count, count)
        self.cluster.create_database("dormant", count)
        nodes[0].write("dormant", lines(range(8)), consistency="all")
        for day in range(1, 9):
            for database in ("dormant", DATABASE):
                self.cluster.write_command("CreateShardGroup", Database=database, Policy="rp",
                                           Timestamp=START + day * DAY)
        for node in nodes:
            node.stop()
            node.settings = dataclasses.replace(node.settings, index="tsi1")
            node.start()
        self.cluster.let_the_leader_see()
        return nodes

    def read_statistics(self):
        self.cluster.ctl("maintenance", "start", self.cluster.data[0].tcp, "-dry-run")

    def hide_a_shard(self, day=1):
        """The shard of that day gets its first points, and fails to open, while no leader runs."""
        (server,), nodes = self.cluster.nodes, self.cluster.data
        before = set(nodes[0].shards())
        server.stop()
        nodes[0].write(DATABASE, lines(range(8), day), consistency="all")
        (shard,) = set(nodes[0].shards()) - before
        for node in nodes:
            node.kill()
            node.damage_shard(DATABASE, shard)
        server.start()
        for node in nodes:
            node.start()
        self.cluster.let_the_leader_see()

    def assert_a_failed_write_reveals_it(self, day=1):
        node = self.cluster.data[0]
        self.assertRaises(data_node.RequestError, node.write, DATABASE, lines([9], day))
        wait_status(self.cluster, "the shard is reported",
                    lambda found: self.read_statistics() or {"shards-lost", "shards-unavailable"} & codes(found), 60, 1)
        scenario.delete(node, "DROP MEASUREMENT m", "dormant")

    def test_errors_of_clients_create_no_shard(self):
        self.assert_errors_create_no_shard(self.begin(2))

    def test_errors_of_clients_create_no_only_copy(self):
        self.assert_errors_create_no_shard(self.begin(1))

    def assert_errors_create_no_shard(self, nodes):
        nodes[0].write(DATABASE, lines([0]), consistency="all")
        before = [set(node.shards()) for node in nodes]
        for wrong in ([f'm v="text" {START}'], [f"n w=1i {START}", f"n w=true {START + 1}"],
                      [f"m,time=1 v=1i {START}"], [f"m time=1i {START}"]):
            self.assertRaises(data_node.RequestError, nodes[0].write, DATABASE, wrong, consistency="all")
            for _ in range(3):
                self.read_statistics()
                time.sleep(1)
            self.assertEqual([set(node.shards()) for node in nodes], before, wrong)
        scenario.delete(nodes[0], "DROP MEASUREMENT m", "dormant")
        self.assertEqual(nodes[0].count("dormant"), 0)

    def test_handoff_names_the_hidden_shard_among_other_writes_and_errors(self):
        node, _ = self.begin(2)
        self.hide_a_shard()
        for number in range(20):
            pc.wait_for("a write", lambda number=number: not node.write(DATABASE, lines([number]), consistency="all"))
        self.assertRaises(data_node.RequestError, node.write, DATABASE, f'm v="text" {START}')
        self.read_statistics()
        before = set(node.shards())
        self.assert_a_failed_write_reveals_it()
        self.assertEqual(set(node.shards()), before)

    def test_the_only_copy_of_a_current_group_is_found_among_other_writes(self):
        (node,) = self.begin(1)
        pc.wait_for("midnight has passed", lambda: time.time_ns() % DAY < DAY - 120 * 10**9, 130, 1)
        today = (time.time_ns() - START) // DAY
        node.write(DATABASE, lines([0], today - 1))
        self.cluster.write_command("CreateShardGroup", Database=DATABASE, Policy="rp", Timestamp=START + today * DAY)
        self.cluster.let_the_leader_see()
        self.hide_a_shard(today)
        for number in range(20):
            node.write(DATABASE, lines([number], today - 1))
        self.assert_a_failed_write_reveals_it(today)

    def test_a_single_node_whose_writes_fail_is_probed_without_mixing_indexes(self):
        self.begin(1)
        self.hide_a_shard()
        self.assert_a_failed_write_reveals_it()


if __name__ == "__main__":
    scenario.main()
