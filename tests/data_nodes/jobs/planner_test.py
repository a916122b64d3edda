# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a rebalance plans from the sizes that data nodes list, and what it does when a disk is too small.

The databases are spread, because only then does a rebalance weigh single shards.
"""
import json
import unittest

import disk_kit
import operator_kit as kit
import scenario
from job_kit import bulk
from operator_kit import DATABASE, QUICK, TO_THE_END
from scenario import DAY, START, pc

MIB = 1 << 20


def begin(cluster, data_nodes, copies=2):
    nodes = cluster.begin(data_nodes, copies)
    cluster.spread()
    return nodes


def backfill(node, days, database=DATABASE):
    """Regular points, which take many times more space in a log than in a file."""
    for day in range(days):
        lines = [f"m,s={n % 4} v={n}i {START + day * DAY + n * 10**9}" for n in range(2000)]
        node.write(database, lines, consistency="all")


def flush(cluster):
    for node in cluster.data:
        for shard in node.shards():
            node.flush_shard(shard)


def counts(cluster):
    return [len(cluster.owned_by(node)) for node in cluster.data]


class Plans(unittest.TestCase):
    def test_internal_is_not_balanced(self):
        with kit.Cluster(1) as cluster:
            first, _ = begin(cluster, 2)
            backfill(first, 6)
            first.query('CREATE DATABASE "_internal" WITH REPLICATION 1 SHARD DURATION 1d NAME "rp"')
            first.write("_internal", [line.replace("bulk", f"bulk,s={n % 8}") for n, line in enumerate(bulk())],
                        consistency="all")
            internal = cluster.shards("_internal")
            for shard, (owner,) in internal.items():
                self.assertGreater(owner.shards()[shard]["size"], MIB // 2)
            cluster.join_data(1, QUICK)
            self.assertEqual(cluster.answer("rebalance", *TO_THE_END)["move-count"], 4)
            self.assertEqual((counts(cluster), cluster.shards("_internal")), ([4, 4, 4], internal))
            # Unlike a repeat of the same command, this one weighs the bytes again.
            self.assertIn("Nothing to do", cluster.must("rebalance", "-db", DATABASE))

    def test_no_shard_moves_twice_after_a_backfill(self):
        for copies in (1, 2):
            # The verifier would flush the shards before the first plan.
            with self.subTest(copies=copies), kit.Cluster(1, {"verify-interval": "0s"}) as cluster:
                first, _ = begin(cluster, 2, copies)
                backfill(first, 6)
                cluster.join_data(1, QUICK)
                logged = sum(shard["size"] for shard in first.shards().values()) / 6
                self.assertEqual(cluster.answer("rebalance", *TO_THE_END)["move-count"], 4)
                self.assertEqual(counts(cluster), [4, 4, 4])
                moved = max(shard["size"] for shard in cluster.data[2].shards().values())
                self.assertLess(moved * 2, logged, "a move flushes the shard")
                self.assertIn("Nothing to do", cluster.must("rebalance"))
                self.assertIn("Nothing to do", cluster.must("rebalance", "-db", DATABASE))
                flush(cluster)
                self.assertIn("Nothing to do", cluster.must("rebalance"))

    def test_uneven_bytes_wait_after_a_rebalance_until_the_cluster_changes(self):
        with kit.Cluster(1) as cluster:
            (first,) = begin(cluster, 1, copies=1)
            backfill(first, 5)
            flush(cluster)
            cluster.join_data(1, QUICK)
            cluster.must("rebalance", *TO_THE_END)
            for shard in cluster.owned_by(first):
                first.write(DATABASE, bulk(shard - 1), consistency="all")
            flush(cluster)
            held = cluster.answer("rebalance", "-dry-run")
            self.assertEqual((held["move-count"], len(held["warnings"])), (0, 1), held)
            cluster.must("node-labels", "set", "-nodeid", first.tcp, "-labels", '{"rack":"1"}')
            self.assertEqual(cluster.answer("rebalance", *TO_THE_END)["move-count"], 1)
            self.assertEqual(counts(cluster), [2, 3])

    def test_a_database_is_rebalanced_a_few_moves_at_a_time(self):
        with kit.Cluster(1) as cluster:
            first, _ = begin(cluster, 2)
            cluster.create_database("other")
            backfill(first, 6)
            backfill(first, 3, "other")
            other = cluster.shards("other")
            cluster.join_data(1, QUICK)
            plans = [cluster.answer("rebalance", "-db", DATABASE, "-max-moves", "3", *TO_THE_END) for _ in range(3)]
            self.assertEqual([plan["move-count"] for plan in plans], [3, 1, 0])
            self.assertIn("leaves out 1 move", plans[0]["warnings"][0])
            self.assertEqual((counts(cluster), cluster.shards("other")), ([4, 4, 4], other))


class SmallDisk(unittest.TestCase):
    def begin(self, servers, capacity, keys=None):
        """One node has 30 shards of 1 MiB. Returns a new one, which is due half of them by its equal `capacity`."""
        self.cluster = cluster = self.enterContext(kit.Cluster(servers, keys))
        (source,) = begin(cluster, 1, copies=1)
        for day in range(30):
            source.write(DATABASE, bulk(day)[:520])
        flush(cluster)
        small = cluster.new_data(QUICK)
        self.enterContext(disk_kit.small_disk(small))
        cluster.must("add-data", small.start().tcp)
        for node in (source, small):
            cluster.must("node-labels", "set", "-nodeid", node.tcp, "-labels", json.dumps({"capacity": capacity}))
        return small

    def assert_complete(self):
        for shard, (owner,) in self.cluster.shards(DATABASE).items():
            self.assertEqual(len(owner.read_shard(DATABASE, shard)), 520, shard)

    def test_a_declared_capacity_is_never_exceeded(self):
        small = self.begin(1, "11MiB")
        plan = self.cluster.answer("rebalance", *TO_THE_END)
        self.assertIn("85 % of its capacity", plan["warnings"][0])
        self.assertTrue(8 * MIB < sum(shard["size"] for shard in small.shards().values()) <= 11 * MIB * 0.85)
        self.assertIn("Nothing to do", self.cluster.must("rebalance"))
        small.write(DATABASE, [f"m,s={n} v=1i {START + 40 * DAY}" for n in range(16)], consistency="all")

    def test_the_first_lack_of_space_stops_all_copies_also_under_the_next_leader(self):
        """Another file takes the space after the plan, which knows the free space from the gateway."""
        small = self.begin(3, "48MiB", {"merge-read-rate": "3000000"})
        cluster = self.cluster
        cluster.must("rebalance", "-y")
        disk_kit.leave_free(small, 6 * MIB)
        done = cluster.ctl("jobs", "show", "1", "-wait", "80s")
        self.assertEqual(done.returncode, 1, done.stdout)
        tasks = cluster.leader().get_json("/jobs?id=1")["tasks"]
        self.assertEqual((len(tasks), {task["result"] for task in tasks}), (15, {"done", "refused"}), tasks)
        for task in tasks:
            self.assertTrue(task["result"] == "done" or f"clear-full {small.tcp}" in task["detail"], task)
        self.assertEqual(set(small.shards()), cluster.owned_by(small))
        self.assertIn(small.tcp, cluster.must("events", "-action", "data-node.full"))
        self.assertIn(f"influxd-ctl clear-full {small.tcp}", cluster.ctl("status").stdout)

        cluster.leader().kill()
        cluster.leader([server for server in cluster.nodes if server.alive()])
        disk_kit.restart(small, lambda: disk_kit.free(small))

        def planned():
            return json.loads(cluster.must("rebalance", "-dry-run", "-o", "json"))
        pc.wait_for("the plan names the node", lambda: planned()["nodes"][1]["state"] == "full", 30, 0.3)
        self.assertEqual(planned()["move-count"], 0)
        cluster.must("clear-full", small.tcp, "-dry-run")
        self.assertEqual(planned()["move-count"], 0)
        self.assertIn("takes copies again", cluster.must("clear-full", small.tcp))
        cluster.must("rebalance", *TO_THE_END)
        self.assertEqual(counts(cluster), [15, 15])
        self.assert_complete()


if __name__ == "__main__":
    scenario.main()
