#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Without -force, copy-shard, remove-shard and remove-data delete no point that exists nowhere else."""
import unittest
import urllib.parse

import operator_kit
import scenario
from scenario import data_node, harness, pc, shard_load
from volume_kit import NO_REFILL

QUICK = data_node.Settings(quick_handoff=True)


def lines(numbers):
    return [f"m,h=a v={number}i {scenario.START + number}" for number in numbers]


def numbers_on(node, shard):
    return sorted(int(value) for value in node.read_shard("db", shard).values())


BELOW_MINIMUM = ("the removal leaves 1 data node, fewer than the minimum of replicas of database db; when you add a "
                 "data node, the leader restores the replicas")


def post(cluster, path, **form):
    """Calls a route as the reference's influxd-ctl does, without `force`. Returns the status and the text."""
    status, headers, body = pc.request(cluster.leader().http, "POST", path, urllib.parse.urlencode(form),
                                       {"Content-Type": "application/x-www-form-urlencoded"}, 90)
    return status, body.decode() + headers.get("Almanac-Warning", "")


def with_shard(cluster, copies, settings=QUICK):
    """Forms a cluster of `copies` data nodes that all own one shard with the points 0 to 99."""
    nodes = cluster.form().join_data(copies, settings)
    cluster.create_database("db", copies, shard_duration="5200w")
    nodes[0].write("db", lines(range(100)), consistency="all")
    (shard,) = cluster.shards("db")
    return shard, *nodes


class NoLoss(unittest.TestCase):
    def test_the_documented_move_keeps_late_points(self):
        # The truncation starts a shard group, so remove-shard waits for ten times move-grace.
        with operator_kit.Cluster() as cluster:
            shard, source = with_shard(cluster, 1)
            (target,) = cluster.join_data(1, QUICK)
            with shard_load.Load([source, target], "db") as load:
                load.wait_for(200)
                cluster.must("truncate-shards", "-force", "-delay", "0s")
                self.assertEqual(post(cluster, "/copy-shard", src=source.tcp, dest=target.tcp, shard=shard), (204, ""))
                self.assertEqual(post(cluster, "/remove-shard", src=source.tcp, shard=shard), (204, ""))
                self.assertEqual(source.shard_files("db", shard), [])
                load.wait_for(200)
            self.assertEqual(cluster.shards("db")[shard], [target])
            cluster.wait_complete(load)

    def test_remove_data_does_not_discard_handoff(self):
        with scenario.Cluster(size=1) as cluster:
            # The queue outlives the delivery by a minute, as it does by default.
            shard, leaves, stays = with_shard(cluster, 2, data_node.Settings())
            stays.kill()
            leaves.write("db", lines(range(100, 1000)))
            pc.wait_for("the points are queued", leaves.handoff_queues, 30, 0.1)
            self.assertEqual(post(cluster, "/remove-data", addr=leaves.tcp)[0], 409)
            stays.start()
            status, text = post(cluster, "/remove-data", addr=leaves.tcp)
            if status == 409:
                self.assertRegex(text, "hinted handoff queue.*repeat remove-data")
                self.assertEqual(numbers_on(leaves, shard), list(range(1000)))
                pc.wait_for("the queue is gone", lambda: not leaves.handoff_queues(), 150, 1)
                status, text = post(cluster, "/remove-data", addr=leaves.tcp)
            self.assertEqual((status, text), (204, BELOW_MINIMUM))
            self.assertEqual(numbers_on(stays, shard), list(range(1000)))

    def test_remove_data_merges_what_handoff_missed(self):
        with scenario.Cluster(size=1) as cluster:
            shard, leaves, stays = with_shard(cluster, 2)
            leaves.write_shard("db", shard, lines(range(100, 200)))
            self.assertIn("Would first merge 1 shard into", cluster.must("remove-data", "-dry-run", leaves.tcp))
            self.assertEqual(post(cluster, "/remove-data", addr=leaves.tcp), (204, BELOW_MINIMUM))
            self.assertEqual(numbers_on(stays, shard), list(range(200)))
            pc.wait_for("the node has left", lambda: not leaves.meta_servers(), 30, 0.1)

    def test_remove_shard_fills_a_replica_that_came_back_empty(self):
        with operator_kit.Cluster(1, {"move-grace": "1m", **NO_REFILL}) as cluster:
            shard, full, emptied = with_shard(cluster, 2)
            pc.wait_for("the disk is marked", emptied.markers, 30, 0.1)
            cluster.let_the_leader_see()
            emptied.kill()
            emptied.wipe()
            emptied.start()
            self.assertRegex(cluster.must("show-shards", "-m"), f"under-replicated +2 +{full.tcp} +- +{emptied.tcp}\n")
            emptied.write("db", lines([100]), consistency="all")
            self.assertEqual(post(cluster, "/remove-shard", src=full.tcp, shard=shard), (204, ""))
            self.assertEqual(numbers_on(emptied, shard), list(range(101)))
            self.assertEqual(full.shard_files("db", shard), [])
            status, text = post(cluster, "/remove-shard", src=emptied.tcp, shard=shard)
            self.assertEqual(status, 409)
            self.assertIn("move-shard", text)

    def test_copy_shard_keeps_the_points_of_a_diverged_replica(self):
        with scenario.Cluster(size=1) as cluster:
            shard, source, target = with_shard(cluster, 2)
            source.write_shard("db", shard, lines(range(100, 200)))
            target.write_shard("db", shard, lines(range(200, 300)))
            # An upload would replace this file with the source's file of the same name.
            target.flush_shard(shard)
            self.assertEqual(post(cluster, "/copy-shard", src=source.tcp, dest=target.tcp, shard=shard), (204, ""))
            self.assertEqual(numbers_on(target, shard), list(range(300)))

    def test_remove_data_refuses_a_node_whose_shard_failed_to_open(self):
        with scenario.Cluster(size=1) as cluster:
            shard, damaged = with_shard(cluster, 1)
            cluster.join_data(1, QUICK)
            cluster.ctl("status")  # The leader lists the shard.
            damaged.stop()
            damaged.damage_shard("db", shard)
            damaged.start()
            files = damaged.shard_files("db", shard)
            self.assertEqual(post(cluster, "/remove-shard", src=damaged.tcp, shard=shard)[0], 409)
            for words in (("-dry-run",), ()):
                done = cluster.ctl("remove-data", *words, damaged.tcp)
                self.assertEqual(done.returncode, 1, done)
                self.assertIn(f"{damaged.tcp} owns but does not list shard {shard}", done.stdout + done.stderr)
            self.assertEqual(cluster.shards("db"), {shard: [damaged]})
            self.assertTrue(damaged.meta_servers(), "it was not told to leave")
            self.assertEqual(damaged.shard_files("db", shard), files)

    def restore(self, cluster):
        """Clears all owners, as `influxd restore -portable` does."""
        state = {"Term": 1, "Index": 1, **cluster.metadata()}
        for group in state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"]:
            for shard in group["Shards"]:
                shard["Owners"] = []
        pc.Writer(cluster.nodes).write(harness.wire.encode_command(harness.wire.command("SetData", Data=state)))

    def test_restored_shards_get_the_owner_that_holds_their_files(self):
        with scenario.Cluster(size=1) as cluster:
            shard, holder = with_shard(cluster, 1)
            (other,) = cluster.join_data(1, QUICK)
            self.restore(cluster)
            pc.wait_for("the leader adopts it", lambda: cluster.shards("db") == {shard: [holder]}, 30, 0.1)
            # A removal does not wait for the leader's next round.
            self.restore(cluster)
            self.assertEqual(post(cluster, "/remove-data", addr=other.tcp), (204, ""))
            self.assertEqual(cluster.shards("db"), {shard: [holder]})
            pc.wait_for("the points can be read", lambda: holder.count("db") == 100, 30, 0.1)
            self.assertEqual(post(cluster, "/remove-data", addr=holder.tcp)[0], 409, "the last data node")


if __name__ == "__main__":
    scenario.main()
