# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""With -skip-compare, a backup reads one replica of a busy shard, unless anything suggests that the replicas differ."""
import contextlib
import dataclasses
import os

import backup_kit
import disk_kit
import job_kit
import scenario
from backup_kit import WITH_DOUBTS
from job_kit import DATABASE, bulk, lines
from scenario import pc

#: The leader reads the statistics, but no verification compares the replicas.
UNVERIFIED = {"verify-interval": "0s", "node-statistics": "on"}
#: The point of lines() that only the second owner gets. The backups prefer the first.
HIDDEN = 5000


def numbers_in(backup: backup_kit.Backup) -> set[int]:
    return {int(value) for (series, _, _), value in backup.values().items() if series.startswith(b"m,")}


class SkipCompare(job_kit.JobCase):
    def setUp(self) -> None:
        self.begin_fit()

    def begin_fit(self, keys: dict[str, str] | None = None) -> None:
        self.first, self.second = self.begin(copies=2, keys=UNVERIFIED | (keys or {}))
        self.written = set(range(1000))
        self.cluster.let_the_leader_see()
        self.wait_fit()

    def is_fit(self) -> bool:
        return 1 in self.cluster.leader().get_json("/fit-shards", timeout=30)["shards"]

    def wait_fit(self) -> None:
        pc.wait_for("the owners are fit", self.is_fit, 60, 0.3)

    def write_to_second(self, number: int = HIDDEN) -> None:
        """Leaves no trace in any counter, and makes the shard busy."""
        self.second.write_shard(DATABASE, 1, lines([number]))
        self.written.add(number)

    def comparisons(self) -> int:
        return sum(job["kind"] == "compare" for job in self.cluster.answer("jobs")["jobs"])

    def back_up(self, *flags: str, status: int | None = 0) -> backup_kit.Backup:
        return backup_kit.back_up(self.cluster, "-skip-compare", "-from", self.first.tcp, *flags, status=status)

    def assert_whole(self, backup: backup_kit.Backup) -> None:
        self.assertEqual((backup.answer["uncompared"], numbers_in(backup) ^ self.written), ([], set()))
        self.assertNotIn("uncompared", backup.manifest["files"][0])

    def test_one_replica_is_read_and_every_output_names_its_archive(self) -> None:
        self.first.write(DATABASE, bulk(), consistency="all")
        self.write_to_second()
        backup = self.back_up()
        self.assertEqual((self.comparisons(), backup.answer["uncompared"]), (0, [1]))
        self.assertLess(backup.answer["bytes"], 1.1 * self.first.shards()[1]["size"])
        self.assertEqual(self.written - numbers_in(backup), {HIDDEN})
        self.assertIs(backup.manifest["files"][0]["uncompared"], True)
        caveat = f"{os.path.basename(backup.answer['path'])} has one uncompared replica of shard 1"
        self.assertIn(caveat, self.cluster.must("restore", "-list", backup.directory))
        (row,) = self.cluster.answer("restore", "-list", backup.directory)
        self.assertEqual(row["uncompared"], [1])
        for flags in (["-newdb", "copy"], ["-merge"]):
            plan = self.cluster.ctl("restore", "-dry-run", "-db", DATABASE, *flags, backup.directory)
            self.assertIn(caveat, plan.stdout + plan.stderr)
        self.assertIn("last_backup", self.cluster.leader().get_json("/cluster-status"))
        self.assertEqual(self.cluster.ctl("backup", "-verify", "-skip-compare", backup.directory).returncode, 2)

    def test_no_later_backup_reuses_an_uncompared_archive(self) -> None:
        for flags in ([], ["-skip-compare"]):
            with self.subTest(flags):
                self.begin_fit()
                self.write_to_second()
                self.assertEqual(self.back_up().answer["uncompared"], [1])
                # Each copy is now one file, which the nodes list as cold, and as they did for that backup.
                later = backup_kit.back_up(self.cluster, *flags)
                self.assertEqual((later.answer["copied"], self.comparisons()), (1, 1))
                self.assert_whole(later)
                self.assertEqual(backup_kit.back_up(self.cluster, *flags).answer["copied"], 0)

    def test_a_shard_with_a_queue_is_saved_whole(self) -> None:
        third = self.add()
        self.first.stop()
        # This node has no copy, and retries its handoff only after the test.
        third.stop()
        third.settings = dataclasses.replace(
            third.settings, quick_handoff=False,
            extra={"hinted-handoff": {"retry-interval": "10m", "retry-max-interval": "10m"}})
        third.start()
        pc.wait_for("a write", lambda: not third.write(DATABASE, lines([HIDDEN])))
        self.written.add(HIDDEN)
        pc.wait_for("the write is queued", third.handoff_queues)
        self.first.start()
        self.assertFalse(self.is_fit())
        backup = self.back_up("-wait", "5s", status=WITH_DOUBTS)
        self.assertIn("has a handoff queue", backup.doubts[1][0])
        self.assertNotIn(HIDDEN, job_kit.numbers_on(self.first))
        self.assert_whole(backup)

    def test_a_shard_with_a_backup_doubt_is_saved_whole(self) -> None:
        self.add().write_shard(DATABASE, 1, lines([0]))
        self.write_to_second()
        backup = self.back_up("-wait", "5s", status=WITH_DOUBTS)
        self.assertIn("is not an owner", backup.doubts[1][0])
        self.assert_whole(backup)

    def test_a_shard_whose_copy_the_leader_doubts_is_saved_whole(self) -> None:
        self.first.wipe_shard(1)
        pc.wait_for("the leader misses the copy", lambda: not self.is_fit(), 30, 0.3)
        for node in (self.first, self.second):
            node.write_shard(DATABASE, 1, lines(range(1000, 9000)))
        self.written.update(range(1000, 9000))
        self.assert_whole(self.back_up())
        self.cluster.must("heal", "-y", "-wait", "80s")
        self.wait_fit()

    def test_writes_that_were_missed_just_before_the_backup_are_saved(self) -> None:
        self.second.stop()
        self.second.settings = dataclasses.replace(self.second.settings, handoff=False)
        self.second.start()
        self.wait_fit()
        self.first.stop()
        self.second.write(DATABASE, lines([HIDDEN]))
        self.written.add(HIDDEN)
        self.first.start()
        self.assert_whole(self.back_up())

    def test_a_shard_with_an_owner_in_maintenance_is_saved_whole(self) -> None:
        self.cluster.must("maintenance", "start", self.first.tcp, "-wait", "30s")
        self.write_to_second()
        self.assert_whole(self.back_up())

    def test_a_shard_with_a_job_is_saved_whole(self) -> None:
        self.begin_fit({"move-grace": "10m"})
        third = self.add()
        self.write_to_second()
        job = self.start_move(self.first, third)
        self.assertFalse(self.is_fit())
        self.assert_whole(self.back_up("-wait", "5s", status=None))
        self.assertFalse(self.job(job)["finished"])

    def test_a_shard_that_a_comparison_has_found_unequal_is_saved_whole_until_its_repair(self) -> None:
        self.write_to_second()
        self.assert_whole(backup_kit.back_up(self.cluster))
        self.write_to_second(HIDDEN + 1)
        self.assert_whole(self.back_up())
        self.cluster.must("entropy", "repair", "1", "-wait", "80s")
        self.wait_fit()

    def test_a_replica_that_cannot_be_read_leads_to_the_other(self) -> None:
        self.first.write(DATABASE, bulk(), consistency="all")
        self.first.flush_shard(1)
        self.write_to_second()
        if scenario.REAL:
            largest = max(disk_kit.files_of(self.first, DATABASE, 1, ".tsm"), key=os.path.getsize)
            disk_kit.flip_bit(largest, 5000, keeps_time=True)
        else:
            disk_kit.cut_streams(self.first, 0)
        self.assertTrue(self.is_fit())
        self.assert_whole(self.back_up("-wait", "10s", status=WITH_DOUBTS))

    def test_a_leader_that_does_not_say_which_owners_are_fit_gets_a_comparison(self) -> None:
        for status in (404, 500):
            with self.subTest(status), contextlib.ExitStack() as stack:
                self.begin_fit()
                self.write_to_second()
                bind = stack.enter_context(backup_kit.failing_proxy(self.cluster, "/fit-shards", status))
                backup = backup_kit.back_up(self.cluster, "-skip-compare", "-from", self.first.tcp, bind=bind)
                self.assertIn("-skip-compare has no effect, because the leader did not say", backup.warnings)
                self.assert_whole(backup)


if __name__ == "__main__":
    scenario.main()
