# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the leader asks of the data nodes grows with time, and not with the shards, the tasks or the changes."""
import time
import unittest

import scenario
import wide_kit
from scenario import data_node, pc
from status_kit import wait_status

QUICK = data_node.Settings(quick_handoff=True, index="tsi1")


class Statistics(unittest.TestCase):
    def test_the_reads_of_a_verification_grow_with_its_time_and_not_with_its_shards(self):
        for shards in (10, 100):
            with self.subTest(shards), wide_kit.one_server(verify_interval="0s").form() as cluster:
                nodes = cluster.join_data(2, QUICK)
                cluster.create_database("db", 2)
                wide_kit.write_days(cluster, "db", shards)
                with wide_kit.relays(cluster, nodes) as relays:
                    for relay in relays:
                        relay.delay, relay.reads = 1, 0
                    seconds = wide_kit.seconds_to_verify(cluster)
                    self.assertLessEqual(max(relay.reads for relay in relays), 5 + seconds / 10)

    def test_tasks_share_their_reads_of_a_node_that_is_not_involved(self):
        grace = 6
        for shards in (5, 50):
            with self.subTest(shards), wide_kit.one_server(move_grace=f"{grace}s").form() as cluster:
                (source,) = cluster.join_data(1, QUICK)
                cluster.create_database("db", 1)
                wide_kit.write_days(cluster, "db", shards)
                _, bystander = cluster.join_data(2, QUICK)
                cluster.must("drain", bystander.tcp, "-y")
                cluster.let_the_leader_see()
                with wide_kit.relays(cluster, [bystander]) as (relay,):
                    began = time.monotonic()
                    self.assertEqual(wide_kit.run_job(cluster, "drain", source.tcp), shards)
                    self.assertLessEqual(relay.reads, 4 + (time.monotonic() - began) / (grace / 3))

    def test_a_node_with_25000_shards_hinders_neither_a_move_nor_a_stop(self):
        with wide_kit.one_server(move_grace="1s").form() as cluster:
            (source,) = cluster.join_data(1, QUICK)
            cluster.create_database("db", 1)
            wide_kit.write_days(cluster, "db", 1)
            destination, large = cluster.join_data(2, QUICK)
            with wide_kit.relays(cluster, [large]) as (relay,):
                relay.padding = wide_kit.invented_shards(25_000)
                self.assertGreater(len(relay.padding), 64 << 20)
                wide_kit.run_job(cluster, "move-shard", source.tcp, destination.tcp, "1")
                self.assertEqual(source.shards(), {})
                self.assertIn("You may stop", cluster.must("maintenance", "start", source.tcp, "-delay", "0s"))

    def test_a_page_beyond_the_limit_is_named_with_its_cause(self):
        with wide_kit.one_server(node_statistics="on").form() as cluster:
            nodes = cluster.join_data(1, QUICK)
            with wide_kit.relays(cluster, nodes) as (relay,):
                relay.padding = wide_kit.invented_shards(300_001, size=0)
                found = wait_status(cluster, "the warning", lambda found: "exceeds the limit" in str(found), 90, 1)
                (reason,) = [reason for reason in found["reasons"] if reason["code"] == "handoff-unknown"]
                self.assertIn("exceeds the limit", str(reason))
                self.assertNotIn("password", str(reason))


class Listings(unittest.TestCase):
    def test_only_the_nodes_that_a_change_concerns_are_listed_early(self):
        with wide_kit.one_server().form() as cluster:
            (owner,) = cluster.join_data(1, QUICK)
            cluster.create_database("db", 1)
            (other,) = cluster.join_data(1, QUICK)
            cluster.must("drain", other.tcp, "-y")
            cluster.let_the_leader_see()
            before = owner.listings(), other.listings()
            for day in range(4):
                cluster.write_command("CreateShardGroup", Database="db", Policy="rp", Timestamp=day * scenario.DAY)
                wide_kit.change_metadata(cluster, 4)
            self.assertGreaterEqual(owner.listings() - before[0], 3)
            self.assertLessEqual(other.listings() - before[1], 2)


class Metrics(unittest.TestCase):
    def test_what_is_unknown_after_a_restart_of_the_server_is_absent(self):
        with wide_kit.one_server(node_statistics="on").form() as cluster:
            (kept,) = cluster.join_data(1, QUICK)
            cluster.create_database("whole", 1)
            wide_kit.write_days(cluster, "whole", 1)
            (stopped,) = cluster.join_data(1, QUICK)
            cluster.create_database("away", 1)
            cluster.must("placement", "together", "-db", "away", "-on", stopped.tcp)
            wide_kit.write_days(cluster, "away", 1)
            stopped.kill()
            cluster.nodes[0].stop()
            cluster.nodes[0].start()
            pc.wait_for("the figures of the running node",
                        lambda: wide_kit.metrics(cluster).get('almanac_database_series{database="whole"}'), 30, 0.2)
            names = wide_kit.metrics(cluster)
            self.assertEqual([name for name in names if "away" in name and "cluster_reason" not in name], [])
            sizes = [name for name in names if name.startswith("almanac_data_node_bytes")]
            self.assertEqual([kept.tcp in name for name in sizes], [True])
            stopped.start()
            pc.wait_for("the figures return",
                        lambda: wide_kit.metrics(cluster).get('almanac_database_bytes{database="away"}'), 30, 0.2)


if __name__ == "__main__":
    scenario.main()
