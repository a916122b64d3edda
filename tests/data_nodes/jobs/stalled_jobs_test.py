#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node fails for good in the middle of a job, and the operator follows the manual."""
import shutil
import unittest

import operator_kit as kit
import scenario
from operator_kit import DATABASE, QUICK, TO_THE_END
from scenario import pc

POINTS = 100
#: Long enough to stop a job at a chosen step.
GRACE = {"move-grace": "3s"}


def words(text):
    return " ".join(text.split())


class StalledJobs(unittest.TestCase):
    def assert_replicas(self, cluster, copies):
        shards = cluster.shards(DATABASE)
        self.assertNotEqual(shards, {})
        for shard, owners in shards.items():
            self.assertEqual([len(owner.read_shard(DATABASE, shard)) for owner in owners], [POINTS] * copies)

    def move_until(self, cluster, source, destination, owners):
        """Starts job 1, a move of shard 1, and pauses it when the shard has these owners."""
        cluster.must("move-shard", source.tcp, destination.tcp, "1")
        pc.wait_for("the owners change", lambda: set(cluster.shards(DATABASE)[1]) == owners, 30, 0.05)
        cluster.must("jobs", "pause", "1")

    def kill_and_resume(self, cluster, node):
        node.kill()
        cluster.wait_down(node)
        cluster.must("jobs", "resume", "1")

    def test_heal_takes_a_shard_from_a_move_whose_destination_died(self):
        with kit.Cluster(1, GRACE) as cluster:
            source, other = cluster.begin(2)
            cluster.fill(1, POINTS)
            (dead,) = cluster.join_data(1, QUICK)
            self.move_until(cluster, source, dead, {other, dead})
            self.kill_and_resume(cluster, dead)
            pc.wait_for("the job names the next step",
                        lambda: "run `heal`" in cluster.answer("jobs", "show", "1")["waiting"], 30, 0.2)
            self.assertIn("cancels 1 task of job 1", cluster.answer("heal", "-dry-run")["warnings"][0])
            self.assertEqual(cluster.answer("jobs", "show", "1")["state"], "running")
            cluster.must("heal", *TO_THE_END)
            self.assert_replicas(cluster, 2)
            moved = cluster.answer("jobs", "show", "1")
            self.assertEqual((moved["state"], moved["bytes-done"]), ("cancelled", 0))

    def test_self_healing_takes_a_shard_from_a_move_that_waits(self):
        with kit.Cluster(1, {"heal-after": "5s"}) as cluster:
            source, dead = cluster.begin(2)
            cluster.fill(1, POINTS)
            (new,) = cluster.join_data(1, QUICK)
            dead.kill()
            cluster.must("move-shard", source.tcp, new.tcp, "1")
            pc.wait_for("the dead node owns nothing", lambda: not cluster.owned_by(dead), 60, 0.3)
            self.assert_replicas(cluster, 2)

    def test_a_node_is_not_drained_during_a_move_to_it(self):
        # At this rate, the copy cannot end during the test.
        with kit.Cluster(1, {"merge-read-rate": "1"}) as cluster:
            source, _ = cluster.begin(2)
            cluster.fill(1, POINTS)
            (new,) = cluster.join_data(1, QUICK)
            cluster.must("move-shard", source.tcp, new.tcp, "1")
            drain = cluster.ctl("drain", new.tcp, *TO_THE_END)
            self.assertEqual((drain.returncode, cluster.owned_by(new)), (1, set()))
            self.assertIn("job 1 is copying it to this node", words(drain.stdout))
            cluster.must("jobs", "cancel", "1", "-wait", "30s")
            self.assertIn("is drained", cluster.must("drain", new.tcp, *TO_THE_END))

    def test_heal_keeps_a_new_owner_whose_source_died(self):
        with kit.Cluster(1, GRACE) as cluster:
            (dead,) = cluster.begin(1, copies=1)
            cluster.fill(1, POINTS)
            (new,) = cluster.join_data(1, QUICK)
            self.move_until(cluster, dead, new, {dead, new})
            self.kill_and_resume(cluster, dead)
            self.assertIn(f"waits for {dead.tcp}", words(cluster.ctl("heal", "-y").stdout))
            self.assertEqual(cluster.owned_by(new), {1})
            cluster.must("remove-data", "-force", dead.tcp)
            self.assertIn("points may be missing", words(cluster.ctl("jobs", "show", "1", "-wait", "60s").stdout))
            self.assert_replicas(cluster, 1)

    def test_the_source_gets_its_shard_back_when_the_only_owner_is_removed(self):
        with kit.Cluster(1, GRACE) as cluster:
            (source,) = cluster.begin(1, copies=1)
            cluster.fill(1, POINTS)
            dead, _ = cluster.join_data(2, QUICK)
            self.move_until(cluster, source, dead, {dead})
            self.kill_and_resume(cluster, dead)
            removed = cluster.ctl("remove-data", "-force", dead.tcp)
            self.assertEqual(removed.returncode, 0, removed.stderr)
            self.assertEqual(cluster.shards(DATABASE), {1: [source]})
            self.assertIn("shard 1 had no other owner", removed.stderr)
            pc.wait_for("the move ends", lambda: cluster.answer("jobs", "show", "1")["finished"], 30, 0.2)
            cluster.wait_for_count(DATABASE, POINTS)

    def test_heal_refuses_a_copy_that_failed_to_open(self):
        with kit.Cluster(1) as cluster:
            _, damaged = cluster.begin(2)
            cluster.fill(1, POINTS)
            damaged.kill()
            damaged.damage_shard(DATABASE, 1)
            damaged.start()
            refused = cluster.ctl("heal", "-y", "-wait", "30s")
            self.assertIn("job 1 failed", refused.stderr)
            self.assertIn("the copy failed to open; stop that node", words(refused.stdout))
            damaged.kill()
            for part in ("data", "wal") if scenario.REAL else ("data",):
                shutil.rmtree(f"{damaged.root}/{part}/{DATABASE}/rp/1")
            damaged.start()
            cluster.must("heal", *TO_THE_END)
            self.assert_replicas(cluster, 2)

    def test_refusals_say_what_they_have_changed(self):
        with kit.Cluster(1) as cluster:
            leaving, staying = cluster.begin(2)
            cluster.fill(2, POINTS)
            self.assertIn("nothing was changed", cluster.ctl("drain", leaving.tcp, "-y").stderr)
            (_, _, when), *_ = leaving.read_shard(DATABASE, 2)
            leaving.write_shard(DATABASE, 2, [f"t v=1 {when}"])
            staying.write_shard(DATABASE, 2, [f't v="text" {when + 1}'])
            self.assertIn("it has already given up shard 1;", cluster.ctl("remove-data", leaving.tcp).stderr)


if __name__ == "__main__":
    scenario.main()
