# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A node changes its disk, or is removed, in the middle of a job. ALMANAC_INDEX selects the index type."""
import os
import re
import shlex

import job_kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import START, pc
from status_kit import codes, status, wait_status
from volume_kit import NO_REFILL, VolumeCase, save_volume, write_to_all

#: The grace is long enough to strike within a step.
KEYS = {"move-grace": "6s"}


class StruckJobs(VolumeCase):
    def begin_together(self, copies, keys=KEYS):
        nodes = self.begin(copies, keys, os.environ.get("ALMANAC_INDEX", "tsi1"))
        self.place_on(nodes)
        self.cluster.let_the_leader_see()
        return nodes

    def place_on(self, nodes):
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in nodes))

    def set_factor(self, copies):
        if copies == 1:
            self.cluster.must("min-replicas", "1", "-db", DATABASE)
        self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=copies)

    def snapshot(self, node):
        """Returns a volume with the points 0 to 999. The owners then have 2000 points."""
        markers = node.markers()
        node.kill()
        volume = save_volume(node)
        node.start()
        pc.wait_for("a new marker", lambda: node.markers() and not node.markers() & markers, 30, 0.2)
        write_to_all(node, range(1000, 2000))
        self.wait_readiness(node, "ok")
        return volume

    def strike(self, job, node, volume=None):
        """Changes the disk while the job stays at its step. It resumes before the leader knows the disk."""
        self.cluster.must("jobs", "pause", str(job))
        self.swap(node, volume)
        self.cluster.ctl("jobs", "resume", str(job))  # The change may have ended the job.

    def wait_idle(self, jobs):
        self.wait_for_job(jobs)
        pc.wait_for("all jobs end", lambda: all(job["finished"] for job in self.jobs()), 150, 0.3)

    def test_a_source_that_returns_old_during_a_refill_does_not_undo_an_overwrite(self):
        source, emptied = self.begin_together(2)
        source.write(DATABASE, [f"o v=1i {START}"], consistency="all")
        volume = self.snapshot(source)
        source.write(DATABASE, [f"o v=2i {START}"], consistency="all")
        self.swap(emptied)
        self.wait_step(self.wait_for_job(), "catch-up")
        self.swap(source, volume)
        self.wait_idle(2)
        for node in (source, emptied):
            values = node.read_shard(DATABASE, 1)
            self.assertEqual([value for (series, _, _), value in values.items() if series == b"o"], [2], node.name)
        self.assert_only_on([source, emptied], range(2000))

    def test_a_joined_destination_stays_when_the_only_source_returns_old(self):
        for command in ("move-shard", "drain"):
            with self.subTest(command):
                (source,) = self.begin_together(1)
                destination = self.add()
                volume = self.snapshot(source)
                job = self.start("drain", source.tcp) if command == "drain" else self.start_move(source, destination)
                self.wait_step(job, "catch-up")
                self.swap(source, volume)
                self.assertIn("may be lost", self.assert_ends(job))
                self.assert_only_on([destination], range(2000))

    def test_a_sound_owner_stays_when_its_heir_is_emptied_while_the_tasks_wait(self):
        heir, leaving = self.begin_together(2, {**KEYS, **job_kit.SLOW})
        heir.write(DATABASE, job_kit.bulk(1), consistency="all")
        self.cluster.let_the_leader_see()
        self.set_factor(1)
        job = self.start("rebalance")
        self.wait_job(job, "has a waiting task", lambda job: "other shards of its database" in str(job["tasks"]))
        self.strike(job, heir)
        self.wait_job(job, "ends", lambda job: self.assertIn(leaving, self.owners()) or job["finished"])
        self.assertIn("changed its disk", self.assert_ends(job, "node-failed"))
        self.wait_idle(2)
        self.assert_only_on([heir, leaving])
        self.assertEqual([node.count(DATABASE, "m") for node in (heir, leaving)], [1000, 1000])

    def test_a_repair_ends_when_an_owner_returns_old(self):
        kept, restored = self.begin_together(2, {**KEYS, **job_kit.SLOW})
        kept.write(DATABASE, [f"dropped v=1i {START}"], consistency="all")
        volume = self.snapshot(restored)
        scenario.delete(restored, "DROP MEASUREMENT dropped", DATABASE)
        restored.write(DATABASE, job_kit.bulk()[:300], consistency="all")
        job = self.start("entropy", "repair", "1")
        self.wait_step(job, "merge")
        self.swap(restored, volume)
        self.tasks(job)
        self.assertEqual(kept.count(DATABASE, "dropped"), 0)
        self.assertIn("changed its disk", self.assert_ends(job, "node-failed"))
        self.assertIn("strays delete", self.assert_ends(self.wait_for_job(2), "refused"))
        wait_status(self.cluster, "the stray", lambda found: "stray-copies" in codes(found), 60)
        self.cluster.must("strays", "delete", restored.tcp, "1", "-y", "-wait", "60s")
        self.assert_ends(self.start("heal"), seconds=150)
        self.assert_only_on([kept, restored], range(2000))
        self.assertEqual([node.count(DATABASE, "dropped") for node in (kept, restored)], [0, 0])

    def test_a_requested_repair_warns_of_an_old_disk_and_leaves_its_conflicts_to_heal(self):
        kept, restored = self.begin_together(2, NO_REFILL)
        kept.write(DATABASE, [f"o v=1i {START}"], consistency="all")
        volume = self.snapshot(restored)
        restored.write(DATABASE, [f"o v=2i {START}"], consistency="all")
        self.swap(restored, volume)
        self.wait_readiness(restored, "incomplete")
        self.cluster.let_the_leader_see()
        done = self.cluster.ctl("entropy", "repair", "1", "-wait", "60s")
        self.assertIn("merges a copy from an old disk", done.stdout + done.stderr)
        self.assertEqual(done.returncode, 0, done)
        self.assert_ends(self.start("heal"), seconds=150)
        for node in (kept, restored):
            values = node.read_shard(DATABASE, 1)
            self.assertEqual([value for (series, _, _), value in values.items() if series == b"o"], [2], node.name)

    def test_the_homes_are_restored_when_a_joined_destination_is_removed(self):
        sources = self.begin_together(2)
        self.cluster.must("placement", "together", "-db", DATABASE)
        removed, _ = self.add(), self.add()
        for node in sources:  # The mark outlasts the job.
            job = self.start("drain", node.tcp)
            self.cluster.must("jobs", "cancel", str(job), "-wait", "1m")
        self.assertEqual(self.owners(), set(sources))
        self.cluster.let_the_leader_see()
        job = self.start("rebalance")
        self.wait_step(job, "catch-up")
        self.assertEqual(len(self.owners()), 4)
        removed.kill()
        self.cluster.must("remove-data", "-force", removed.tcp)
        self.tasks(job)
        for node in sources:
            self.cluster.must("drain", node.tcp, "-cancel")
        sources[0].write(DATABASE, lines(range(10), day=1), consistency="all")
        self.assertEqual([self.owners(1), self.owners(2)], [set(sources)] * 2)

    def test_the_advice_works_when_the_factor_is_raised_and_the_only_owner_is_old(self):
        (owner,) = self.begin_together(1, {})
        other = self.add()
        volume = self.snapshot(owner)
        self.set_factor(2)
        self.swap(owner, volume)
        found = wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        refused = self.cluster.ctl("heal", "-y", "-wait", "60s")
        self.assertNotEqual(refused.returncode, 0, refused)
        self.assertRegex(refused.stdout + refused.stderr, "(?s)old disk.*advice of `status`")
        self.cluster.must(*shlex.split(re.findall(r"give-up-shards \d+", str(found))[0]), "-y")
        self.cluster.must("heal", "-y", "-wait", "60s")
        self.assert_only_on([owner, other])

    def test_a_retired_copy_restores_an_owner_that_is_emptied(self):
        heir, _ = self.begin_together(2)
        self.set_factor(1)
        job = self.start("rebalance")
        self.wait_step(job, "retire")
        self.swap(heir)
        self.assertIn("only writes since", self.assert_ends(job))
        self.cluster.let_the_leader_see()
        found = status(self.cluster)
        self.assertNotIn("shards-lost", codes(found))
        self.assertIn("shards-restored", [note["code"] for note in found["notes"]])
        self.assertEqual((numbers_on(heir), heir.count(DATABASE, "m")), (list(range(1000)), 1000))
        self.assert_only_on([heir])


if __name__ == "__main__":
    scenario.main()
