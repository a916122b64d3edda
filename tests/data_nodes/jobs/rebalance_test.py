#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An operator grows, shrinks, heals and repairs a cluster while late and current points are written."""
import concurrent.futures
import json
import sys
import unittest

import operator_kit as kit
import scenario
from operator_kit import DATABASE, QUICK, TO_THE_END
from scenario import data_node, harness, pc

DAYS = 6


class UnderWrites(unittest.TestCase):
    def assert_whole(self, cluster, load, copies=2):
        """Every shard has its replicas on running nodes, and each replica has every acknowledged point."""
        load.stop()
        cluster.wait_complete(load)
        for shard, owners in cluster.shards(DATABASE).items():
            self.assertEqual([owner.alive() for owner in owners], [True] * copies, shard)
        print(f"0 of {len(load.acknowledged)} acknowledged points missing", file=sys.stderr)

    def test_one_rebalance_grows_the_cluster_through_a_change_of_leader(self):
        with kit.Cluster() as cluster:
            old = cluster.begin(2)
            cluster.spread()  # A single database grows onto a new node only then.
            cluster.fill(DAYS)
            with cluster.load(old, DAYS) as load:
                load.wait_for(300)
                (new,) = cluster.join_data(1, QUICK)
                leader = cluster.leader()
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    waiting = pool.submit(cluster.ctl, "rebalance", *TO_THE_END, bind=leader.http)
                    pc.wait_for("the new node owns a shard", lambda: cluster.owned_by(new), 60, 0.05)
                    leader.kill()
                    done = waiting.result()
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                load.wait_for(100)
                self.assert_whole(cluster, load)
            for node in cluster.data:
                self.assertGreaterEqual(len(cluster.owned_by(node)), 2)
                self.assertEqual(set(node.shards()), cluster.owned_by(node))
            self.assertEqual([job["kind"] for job in cluster.answer("jobs")["jobs"]], ["rebalance"])

    def test_a_rebalance_follows_the_replication_factor(self):
        with kit.Cluster(1) as cluster:
            nodes = cluster.begin(3, copies=1)
            cluster.fill(2)
            with cluster.load(nodes, 2) as load:
                for copies in (3, 2):
                    alter = harness.wire.command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=copies)
                    pc.Writer(cluster.nodes).write(harness.wire.encode_command(alter))
                    load.wait_for(100)
                    cluster.must("rebalance", *TO_THE_END)
                    self.assertEqual({len(owners) for owners in cluster.shards(DATABASE).values()}, {copies})
                self.assert_whole(cluster, load)

    def test_a_drained_node_is_removed(self):
        with kit.Cluster() as cluster:
            nodes = cluster.begin(3)
            cluster.fill(3)
            leaving = cluster.shards(DATABASE)[1][0]
            staying = [node for node in nodes if node is not leaving]
            with cluster.load(staying, 3) as load:
                load.wait_for(300)
                self.assertIn("is drained", cluster.must("drain", leaving.tcp, *TO_THE_END))
                staying[0].write(DATABASE, f"m v=1i {scenario.START}")
                self.assertEqual((cluster.owned_by(leaving), leaving.shards()), (set(), {}))
                cluster.must("remove-data", leaving.tcp)
                load.wait_for(100)
                self.assert_whole(cluster, load)

    def test_heal_replaces_a_dead_node(self):
        with kit.Cluster() as cluster:
            survivor, dead = cluster.begin(2)
            cluster.fill(DAYS)
            with cluster.load([survivor], DAYS) as load:
                load.wait_for(200)
                dead.kill()
                cluster.wait_down(dead)
                refused = cluster.ctl("heal", *TO_THE_END)
                self.assertEqual(refused.returncode, 1)
                self.assertIn("add a data node", " ".join(refused.stdout.split()))
                cluster.join_data(1, QUICK)
                cluster.must("heal", *TO_THE_END)
                self.assertEqual(cluster.owned_by(dead), set())
                cluster.must("remove-data", "-force", dead.tcp)
                load.wait_for(100)
                self.assert_whole(cluster, load)

    def test_repair_merges_diverged_replicas(self):
        with kit.Cluster(3, {"auto-repair": "false"}) as cluster:
            nodes = cluster.begin(2, settings=data_node.Settings(handoff=False))
            cluster.fill(3)
            with cluster.load(nodes, 3) as load:
                for node in nodes:
                    node.kill()
                    load.wait_for(200)
                    node.start()
                    load.wait_for(100)
                self.assertEqual({name for _, name in cluster.missing(load)}, {node.name for node in nodes})
                self.assertEqual(cluster.must("entropy", "show").count(" diff\n"), 3)
                cluster.must("entropy", "repair", "-all", *TO_THE_END)
                self.assert_whole(cluster, load)
            self.assertEqual(cluster.answer("entropy", "show")["result"]["tasks"], [])

    def test_replicas_go_to_different_zones(self):
        with kit.Cluster(1, {"zone-label": "az"}) as cluster:
            nodes = cluster.begin(4)
            cluster.fill(2)
            # The labels put both replicas in one zone.
            crowded = next(iter(cluster.shards(DATABASE).values()))
            zones = {node: "east" if node in crowded else "west" for node in nodes}
            for node, zone in zones.items():
                labels = json.dumps({"az": zone})
                cluster.must("node-labels", "set", "-nodeid", str(cluster.node_id(node)), "-labels", labels)
            with cluster.load(nodes[:2], 2) as load:
                load.wait_for(100)
                self.assertIn("2 replicas share zone east", cluster.must("rebalance", *TO_THE_END))
                nodes[0].write(DATABASE, f"m v=1i {scenario.START}")
                self.assert_whole(cluster, load)
            for shard, owners in cluster.shards(DATABASE).items():
                self.assertEqual({zones[owner] for owner in owners}, {"east", "west"})
                (neighbor,) = [node for node in nodes if node not in owners and zones[node] == zones[owners[1]]]
                refused = cluster.ctl("move-shard", owners[0].tcp, neighbor.tcp, str(shard))
                self.assertIn("already holds a replica", refused.stderr)

    def test_self_healing_waits_out_an_outage_and_then_heals(self):
        with kit.Cluster(3, {"heal-after": "5s"}) as cluster:
            nodes = cluster.begin(3)
            cluster.fill(3)
            returning, dead = cluster.shards(DATABASE)[1]
            (survivor,) = set(nodes) - {returning, dead}
            lost = cluster.owned_by(dead)
            with cluster.load([survivor], 3) as load:
                load.wait_for(100)
                returning.kill()
                dead.kill()
                pc.wait_for("self-healing is suspended",
                            lambda: "2 of 3 data nodes are down" in cluster.answer("jobs")["self-healing"], 30, 0.3)
                with self.assertRaises(pc.ClusterError):
                    pc.wait_for("a job starts", lambda: cluster.answer("jobs")["jobs"], pc.Exactly(7), 0.5)
                returning.start()
                pc.wait_for("the dead node owns nothing", lambda: not cluster.owned_by(dead), 90, 0.5)
                self.assertEqual([(job["description"], job["shards"]) for job in cluster.answer("jobs")["jobs"]],
                                 [(f"automatic heal of node {cluster.node_id(dead)}", len(lost))])
                self.assert_whole(cluster, load)


if __name__ == "__main__":
    scenario.main()
