# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs bring back no deleted point and no dropped shard, and do not take a loss for a delete."""
import os
import time

import disk_kit
import job_kit
import scenario
import volume_kit
from job_kit import DATABASE, INDEXES, SLOW, SWEEPING, bulk, is_receiving, lines, numbers_on
from scenario import START, pc

DELETE = f"DELETE FROM m WHERE time >= {START + 400}"


class Deletes(job_kit.JobCase):
    """A case that deletes or loses points on the source alone has one replica, or else another would keep them."""

    def test_points_deleted_just_before_a_move_stay_deleted(self):
        for index in INDEXES:
            with self.subTest(index):
                source, other = self.begin(2, index=index)
                destination = self.add()
                source.flush_shard(1)
                source.query(DELETE, DATABASE)
                source.query("DROP SERIES FROM m WHERE s = '0'", DATABASE)
                self.assert_ends(self.start_move(source, destination))
                self.assert_only_on([other, destination], [number for number in range(400) if number % 8])

    def test_tombstones_that_are_never_compacted_only_delay_a_move(self):
        (source,) = self.begin()
        destination = self.add()
        source.flush_shard(1)
        source.query(DELETE, DATABASE)
        job = self.start_move(source, destination)
        # Each delete postpones the compaction.
        self.wait_job(job, "ends", lambda state: source.execute_here(DELETE, DATABASE) or state["finished"])
        self.assert_ends(job)
        self.assert_only_on([destination], range(400))

    def test_points_deleted_during_the_upload_stay_deleted(self):
        for is_everywhere in (True, False):
            with self.subTest(is_everywhere=is_everywhere):
                (source,) = self.begin(keys={"merge-read-rate": "1000000", "move-grace": "2s"})
                source.write(DATABASE, bulk())
                destination = self.add()
                job = self.start_move(source, destination)
                pc.wait_for("the upload runs", lambda destination=destination: is_receiving(destination), 30)
                # The leader would refuse it during the job.
                (source.bypassed().query if is_everywhere else source.execute_here)(DELETE, DATABASE)
                (task,) = self.tasks(job, 120)
                # A compaction may remove the tombstones before the task sees them. It must then keep both copies.
                self.assertIn(task["result"], ("done",) if is_everywhere else ("done", "refused"), task)
                (owner,) = self.owners()
                self.assertEqual(numbers_on(owner), list(range(400)))

    def test_a_move_that_is_cancelled_while_its_destination_is_down_brings_nothing_back(self):
        (source,) = self.begin(keys={**SLOW, **SWEEPING})
        source.flush_shard(1)
        source.write(DATABASE, bulk())
        destination = self.add()
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        pc.wait_for("the upload ends", lambda: not is_receiving(destination), 30)
        destination.kill()
        self.cluster.must("jobs", "cancel", str(job))
        self.assertEqual(self.owners(), {source})
        source.execute_here(DELETE, DATABASE)
        self.tasks(job, job_kit.GIVING_UP_SECONDS)
        self.assertTrue(disk_kit.files_of(destination, DATABASE, 1, ".tsm"))
        self.wait_removed(destination.start())
        self.assert_only_on([source], range(400))

    def test_a_copy_that_holds_what_its_source_has_lost_is_kept(self):
        (source,) = self.begin(keys={"merge-read-rate": "1000000", **SWEEPING})
        source.flush_shard(1)
        (first_file,) = disk_kit.files_of(source, DATABASE, 1, ".tsm")
        source.write(DATABASE, bulk())
        destination = self.add()
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        pc.wait_for("the upload ends", lambda: not is_receiving(destination), 30)
        disk_kit.restart(source, lambda: os.remove(first_file))
        self.assert_ends(job, "refused", 120)
        pc.wait_for("the sweep has kept the copy", lambda: "unknown" in self.cluster.must("strays"), 120, 0.5)
        self.assert_stray_stays(destination)
        self.assertEqual((numbers_on(source), numbers_on(destination)), ([], list(range(1000))))
        self.assert_ends(self.start("strays", "merge", destination.tcp), seconds=120)
        self.assert_only_on([source])


class Drops(volume_kit.VolumeCase):
    def assert_drop_ends(self, job):
        """No node crashes, and no file of the database remains or returns."""
        running = [node for node in self.cluster.data if node.alive()]
        running[0].query(f'DROP DATABASE "{DATABASE}"', timeout=60)
        self.tasks(job)
        for node in running:
            self.wait_removed(node, seconds=20)
        time.sleep(1)  # For a write that is still in flight.
        self.assertEqual([(node.alive(), node.shards()) for node in running], [(True, {})] * len(running))

    def test_during_each_step_of_a_move(self):
        for step in ("copy", "catch-up", "retire"):
            with self.subTest(step):
                source, _ = self.begin(2, {"merge-read-rate": "2000000", "move-grace": "1s"})
                source.write(DATABASE, bulk(), consistency="all")
                job = self.start_move(source, self.add())
                self.wait_step(job, step)
                self.assert_drop_ends(job)

    def begin_diverged(self, index):
        first, second = self.begin(2, SLOW, index)
        first.write_shard(DATABASE, 1, bulk())
        first.write_shard(DATABASE, 1, [f"wide,host={'h' * 400}{n} v=1i {START}" for n in range(3000)])
        return first, second

    def test_during_a_comparison_or_a_repair(self):
        for index, path in zip(INDEXES, ("/entropy/compare", "/entropy/repair?all=true"), strict=True):
            with self.subTest(path):
                self.begin_diverged(index)
                self.assertEqual(pc.request(self.cluster.leader().http, "POST", path)[0], 200)
                time.sleep(1)  # Reading the copy takes four seconds.
                self.assert_drop_ends(1)

    def test_during_a_refill(self):
        _, emptied = self.begin_diverged("inmem")
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, emptied.wipe)
        job = self.wait_for_job()
        time.sleep(1)  # Reading the copy takes four seconds.
        self.assert_drop_ends(job)

    def test_during_a_merge_that_writes(self):
        first, second = self.begin(2, {"merge-write-rate": "5000"})
        first.write_shard(DATABASE, 1, lines(range(1000, 30000)))
        job = self.start("entropy", "repair", "1")
        pc.wait_for("the merge writes", lambda: second.count(DATABASE) > 1000, 30, 0.05)
        self.assert_drop_ends(job)


if __name__ == "__main__":
    scenario.main()
