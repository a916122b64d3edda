# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node whose clock is ahead deletes no shard group, and ordinary expiry goes on."""
import dataclasses
import time
import unittest

import operator_kit as kit
import scenario
from certificate_kit import self_signed
from failover_kit import AS_DATA_NODE
from scenario import DAY, harness, pc
from status_kit import codes, status, wait_status
from wrong_clock_test import FAKETIME

SETTINGS = dataclasses.replace(kit.QUICK, extra={"retention": {"check-interval": "1s"}})


class EarlyExpiry(unittest.TestCase):
    def write(self, *ages):
        """One point, in a group of its own, for each age in days. The groups get the ids 1, 2 and so on."""
        for age in ages:
            self.cluster.data[0].write("db", f"m v=1 {time.time_ns() - age * DAY}", consistency="all")

    def keep_for(self, days):
        self.cluster.write_command("UpdateRetentionPolicy", Database="db", Name="rp", Duration=days * DAY)

    def delete(self, group, server=None, headers=AS_DATA_NODE):
        """Sends the command of a retention check, which the fake lacks. Returns the error, or another status."""
        wire = harness.wire
        command = wire.encode_command(wire.command("DeleteShardGroup", Database="db", Policy="rp", ShardGroupID=group))
        code, _, body = pc.request((server or self.cluster.nodes[0]).http, "POST", "/execute", command, headers)
        return wire.decode_response(body).get("Error", "") if code == 200 else code

    def wait_for_shards(self, shards):
        if scenario.REAL:
            pc.wait_for("the files are deleted",
                        lambda: all(set(node.shards()) == shards for node in self.cluster.data), 40, 0.5)

    @unittest.skipUnless(FAKETIME, "libfaketime is missing")
    def test_one_host_deletes_nothing_although_it_has_the_leader_and_most_processes(self):
        """A Go program ignores libfaketime, so the two other hosts are set back by 40 days instead."""
        cluster = self.cluster = self.enterContext(scenario.Cluster(3, {"data-use-tls": True,
                                                                        "data-insecure-tls": True}))
        leader, *others = cluster.nodes
        for number, server in enumerate(others, 2):
            server.http, server.raft = (f"127.0.0.{number}:{pc.free_port()}" for _ in range(2))
            server.environment = {"LD_PRELOAD": FAKETIME[0], "FAKETIME": "-40d", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                                  "INFLUXDB_META_IDLE_POLL_TIME": "0s"}
        cluster.form()
        nodes = cluster.join_data(2, dataclasses.replace(SETTINGS, tcp_tls=self_signed(cluster.root)))
        cluster.create_database("db")
        self.write(41, 75)
        self.keep_for(30)
        self.wait_for_shards({1})
        self.assertEqual(self.delete(2, leader), "")
        for server in (others[0], leader):
            cluster.must("transfer-leader", server.http)
            self.assertIs(cluster.leader(), server)
            self.assertEqual(self.delete(1, others[1]), 307)
            self.assertIn("has not expired by the clocks of most hosts", self.delete(1, server))
            if server is not leader:   # This dates the deletion 40 days back, so the next leader may prune the group.
                self.assertEqual(self.delete(2, server), "")
        time.sleep(12)
        texts = [reason["text"] for reason in status(cluster)["reasons"] if reason["code"] == "expiry-refused"]
        self.assertEqual([text.split()[2] for text in texts], sorted(node.tcp for node in nodes))
        self.assertEqual([node.count("db") for node in nodes], [1, 1])

        others[0].stop()
        others[0].environment = {}
        others[0].start()
        cluster.wait_equal()
        others[1].pause()
        self.wait_for_shards(set())
        pc.wait_for("the group expires", lambda: self.delete(1, cluster.leader(cluster.nodes[:2])) == "", 30, 1)
        wait_status(cluster, "no refusal", lambda found: "expiry-refused" not in codes(found), 40, 1)

    def test_the_present_duration_counts_and_only_for_data_nodes(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        (node,) = self.cluster.begin(1, settings=SETTINGS)
        self.cluster.let_the_leader_see()
        self.write(1, 10)
        for days in (0, 30):
            self.keep_for(days)
            self.assertIn("has not expired", self.delete(2))
        self.assertIn(f"data node {node.tcp} tries to delete shard groups of db.rp", str(status(self.cluster)))
        self.keep_for(5)
        self.wait_for_shards({1})
        self.assertEqual((self.delete(2), self.delete(3)), ("", "shard group not found"))
        self.assertEqual(self.delete(1, headers={}), "")
        self.assertEqual(self.cluster.shards("db"), {})

    def test_without_a_running_data_node_a_group_of_an_infinite_policy_can_be_deleted(self):
        cluster = self.cluster = self.enterContext(scenario.Cluster(1)).form()
        absent = cluster.new_data()
        cluster.write_command("CreateDataNode", HTTPAddr=absent.http, TCPAddr=absent.tcp)
        cluster.write_command("CreateDatabase", Name="db", RetentionPolicy={
            "Name": "rp", "Duration": 30 * DAY, "ShardGroupDuration": DAY, "ReplicaN": 1})
        cluster.write_command("CreateShardGroup", Database="db", Policy="rp", Timestamp=time.time_ns())
        self.assertIn("has not expired", self.delete(1))
        self.keep_for(0)
        self.assertEqual((self.delete(1), cluster.shards("db")), ("", {}))


if __name__ == "__main__":
    scenario.main()
