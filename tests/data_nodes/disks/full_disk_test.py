# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs on data nodes whose disks are full or too small."""
import json

import disk_kit
import job_kit
import scenario
from ending_kit import Operator
from job_kit import DATABASE, GIVING_UP_SECONDS, SLOW, SWEEPING, bulk, is_receiving, lines, numbers_on
from scenario import pc
from status_kit import codes, wait_status


class FullDisks(job_kit.JobCase):
    def write_more(self, node, numbers):
        """The bulk makes sure that a real node's log needs new space."""
        node.write(DATABASE, lines(numbers) + bulk()[:20])

    def test_points_that_are_only_in_the_destinations_cache_keep_the_source(self):
        (source,) = self.begin(keys={"move-grace": "2s", **SWEEPING})
        destination = self.add(has_small_disk=True)
        job = self.start_move(source, destination)
        self.wait_step(job, "catch-up")
        destination.write(DATABASE, lines([0]), consistency="all")
        disk_kit.fill(destination)
        for first in range(1000, 6000, 1000):
            self.write_more(source, range(first, first + 1000))
        self.wait_job(job, "names the destination", lambda state: destination.tcp in state["waiting"])
        with self.assertRaises(pc.ClusterError):
            self.wait_removed(source, seconds=pc.Exactly(10))
        disk_kit.restart(destination, lambda: disk_kit.free(destination))
        self.assert_ends(job)
        self.assert_only_on([destination], range(6000))

    def test_an_owner_that_cannot_flush_does_not_justify_a_removal(self):
        full, other = self.begin(2, small_disks=1)
        disk_kit.fill(full)
        self.write_more(other, range(1000, 2000))
        pc.wait_for("the cache has the points", lambda: full.count(DATABASE) == 2000)
        for words in (("remove-shard", other.tcp, "1"), ("remove-data", other.tcp)):
            self.cluster.ctl(*words, timeout=GIVING_UP_SECONDS)
            self.assertEqual(numbers_on(other), list(range(2000)), words)

    def test_a_node_that_has_started_on_a_full_disk_needs_only_space_and_a_restart(self):
        if not scenario.REAL:
            self.skipTest("the fake opens its shards on a full disk")
        for is_marked_meanwhile in (False, True):
            with self.subTest(is_marked_meanwhile=is_marked_meanwhile):
                (full,) = self.begin(small_disks=1)
                self.cluster.let_the_leader_see()
                full.kill()
                disk_kit.fill(full)
                full.start()
                found = wait_status(self.cluster, "none opens",
                                    lambda found: codes(found) == {"disk-too-full", "shards-unavailable"})
                self.assertEqual([cause["code"] for cause in found["causes"]], ["disk-too-full", "shards-unavailable"])
                self.assertRegex(found["causes"][1]["advice"], "^[^;]*free space and restart")
                self.assertNotIn("-force", json.dumps(found))
                disk_kit.free(full)
                if is_marked_meanwhile:
                    wait_status(self.cluster, "there is space", lambda found: "disk-too-full" not in codes(found))
                    # A marker that has failed to open on the full disk cannot be created again before the restart.
                    found = wait_status(self.cluster, "the disk looks new, or cannot be marked", lambda found: (
                        "shards-lost" in codes(found) or "Cannot mark the disk" in self.cluster.leader().tail(20000)))
                    self.assertRegex(found["causes"][0]["advice"], "^[^;]*free space and restart")
                disk_kit.restart(full)
                wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")
                self.assertEqual(full.bypassed().count(DATABASE), 1000)
                Operator(self.cluster).finish({DATABASE: lines(range(1000))})

    def test_an_upload_to_a_full_disk_fails_and_leaves_nothing(self):
        """The disk fills during the upload, because no plan uses a disk that its gateway reports as full."""
        source, other = self.begin(2, SLOW)
        source.write(DATABASE, bulk(), consistency="all")
        destination = self.add(has_small_disk=True)
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        disk_kit.fill(destination)
        (task,) = self.tasks(job, GIVING_UP_SECONDS)
        self.assertEqual(task["result"], "refused")
        self.assertIn(f"clear-full {destination.tcp}", task["detail"])
        self.assertEqual((self.owners(), destination.shards()), ({source, other}, {}))
        self.assertEqual(numbers_on(source), list(range(1000)))
        disk_kit.free(destination)
        self.assertIn("clear-full", self.cluster.ctl("move-shard", source.tcp, destination.tcp, "1").stderr)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{other.tcp},{destination.tcp}")
        source.write(DATABASE, lines(range(8), day=1))
        self.assertEqual(self.owners(2), {source, other})  # The new group avoids the full home.
        self.cluster.must("node-labels", "set", "-nodeid", destination.tcp, "-labels", '{"capacity":"40MiB"}')
        self.assert_ends(self.start_move(source, destination))
        source.write(DATABASE, lines(range(8), day=2))
        self.assertEqual(len(self.cluster.owned_by(destination)), 2)

    def test_a_full_node_is_drained_from_the_other_replica(self):
        full, other = self.begin(2, SWEEPING, small_disks=1)
        new = self.add()
        disk_kit.fill(full)
        self.write_more(other, range(1000, 6000))
        pc.wait_for("handoff is queued for the full node", other.handoff_queues, 30, 0.2)
        self.assertIn(full.tcp, self.assert_ends(self.start("drain", full.tcp), "files-kept", GIVING_UP_SECONDS))
        self.assertEqual((self.owners(), numbers_on(new)), ({other, new}, list(range(6000))))
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.wait_removed(full)
        self.assert_only_on([other, new], range(6000))

    def test_a_full_node_gives_up_only_the_flushed_ones_of_its_only_copies(self):
        (full,) = self.begin(small_disks=1)
        full.write(DATABASE, bulk())  # The space that shard 2 frees must not suffice to flush it.
        full.write(DATABASE, lines(range(100), day=1))
        full.flush_shard(2)
        new = self.add()
        disk_kit.fill(full)
        tasks = self.tasks(self.start("drain", full.tcp), GIVING_UP_SECONDS)
        self.assertEqual({task["shard"]: task["result"] for task in tasks}, {1: "refused", 2: "done"}, tasks)
        self.assert_only_on([new], range(100), shard=2)
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.assert_ends(self.start("drain", full.tcp))
        self.assert_only_on([new])

    def test_a_shard_must_fit_twice_into_the_declared_capacity(self):
        def declare(capacity):
            labels = json.dumps({"capacity": capacity})
            return self.cluster.ctl("node-labels", "set", "-nodeid", destination.tcp, "-labels", labels)
        source, other = self.begin(2)
        source.write(DATABASE, bulk(), consistency="all")
        for node in (source, other):
            node.flush_shard(1)
        destination = self.add()
        self.assertIn("capacity", declare("plenty").stderr)
        self.assertEqual(declare("3MiB").stderr, "")
        refused = self.cluster.ctl("move-shard", source.tcp, destination.tcp, "1", "-wait", "60s")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("capacity", refused.stdout + refused.stderr)
        self.assert_only_on([source, other])
        declare("5MiB")
        self.assert_ends(self.start_move(source, destination))
        self.assert_only_on([other, destination])


if __name__ == "__main__":
    scenario.main()
