# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Transfers that outlast the deadlines of other work. A low merge-read-rate makes two megabytes take minutes."""
import concurrent.futures
import os
import re

import backup_kit
import job_kit
import scenario
import wide_kit
from job_kit import DATABASE, bulk, is_receiving, lines
from scenario import harness, pc

from tool_kit import Terminal  # isort: skip


class SlowJobs(job_kit.JobCase):
    def begin_slowly(self, rate, copies=1, days=1):
        """A move would also read a second replica at this rate, which adds minutes."""
        nodes = self.begin(copies, {"merge-read-rate": str(rate), "verify-interval": "0s"})
        for day in range(days):
            nodes[0].write(DATABASE, bulk(day), consistency="all")
            for node in nodes:
                node.flush_shard(day + 1)
        self.cluster.let_the_leader_see()
        return nodes

    def test_a_copy_shows_its_rate_and_the_time_left(self):
        source, _ = self.begin_slowly(40_000, copies=2)
        destination = self.add()
        number = self.start_move(source, destination)
        self.wait_job(number, "has copied a part", lambda job: job["percent"] >= 8 and job["bytes-per-second"])
        job = self.job(number)
        self.assertEqual((job["tasks"][0]["step"], job["uploads-to"]), ("copy", [self.cluster.node_id(destination)]))
        self.assertLess(job["bytes-per-second"], 50_000)
        self.assertGreater(job["transfer-seconds-left"], job["bytes"] / 50_000)
        shown = " ".join(self.cluster.must("jobs", "show", str(number)).split())
        self.assertRegex(shown, r" [1-9]\d?% of its steps; .*, \d+\.\d KiB/s, about \w+ left for transfers")
        self.assertRegex(self.cluster.ctl("status").stdout, r" [1-9]\d?% of its steps")
        self.assertGreater(self.cluster.answer("copy-shard-status")[0]["current-size"], 100_000)

        def stalled_seconds():
            return wide_kit.metrics(self.cluster)["almanac_job_stalled_seconds"]
        pc.wait_for("new bytes count as progress", lambda: stalled_seconds() < 1, 20, 0.2)
        self.assertEqual(self.job(number)["tasks"][0]["step"], "copy")
        tool = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", self.cluster.nodes[0].http]
        with Terminal([*tool, "jobs", "show", str(number), "-wait", "50s"], {"TERM": "xterm"}, 100) as terminal:
            self.assertRegex(terminal.expect("KiB/s"), r"\[[#.]+\] \d+% .*, about \w+ left.* KiB/s")
        self.cluster.must("jobs", "pause", str(number))
        self.assertNotIn("/s", self.cluster.must("jobs", "show", str(number)))

    def test_a_backup_waits_for_a_comparison_that_advances(self):
        first, _ = self.begin_slowly(800_000, copies=2, days=6)
        backup = backup_kit.back_up(self.cluster, "-wait", "8s")
        self.assertNotIn("did not advance", backup.warnings)
        self.assertLess(backup.answer["bytes"], 1.1 * sum(shard["size"] for shard in first.shards().values()))

    def test_a_backup_cancels_a_comparison_that_stands_still(self):
        self.begin_slowly(100_000, copies=2)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            backup = pool.submit(backup_kit.back_up, self.cluster, "-wait", "5s")
            pc.wait_for("the comparison is paused", lambda: self.cluster.ctl("jobs", "pause", "1").returncode == 0,
                        60, 0.2)
            self.assertIn("did not advance", backup.result().warnings)
        self.assertTrue(backup.result().values() == backup_kit.owned_values(self.cluster, DATABASE))

    def test_a_deletion_and_a_backup_wait_for_a_long_upload(self):
        """The receiving node shows neither its shards nor its handoff queues for 150 s."""
        (source,) = self.begin_slowly(13_000)
        source.write(DATABASE, lines(range(10), day=1))
        receiver, other = self.add(), self.add()
        self.cluster.create_database("everywhere", 3)
        source.write("everywhere", lines(range(10)), consistency="all")
        self.wait_job(self.start_move(source, receiver), "uploads", lambda job: job["waiting"].endswith(" sent"))
        self.assertTrue(is_receiving(receiver))
        small = self.start_move(source, other, shard=2)
        backup = backup_kit.back_up(self.cluster, "-db", "everywhere", status=None)
        with self.subTest("backup"):
            self.assertEqual((backup.doubts, backup.answer["unseen-queues"], len(backup.values())), ({}, [], 10))
        self.assert_ends(small, seconds=job_kit.GIVING_UP_SECONDS)
        self.assertEqual(source.shard_files(DATABASE, 2), [])

    def test_an_upload_ends_after_many_cuts(self):
        """Together, the cut attempts take longer than a task waits for a failing node."""
        (source,) = self.begin_slowly(250_000)
        for part in range(2):
            source.write(DATABASE, [line.replace("bulk", f"bulk{part}") for line in bulk()])
        source.flush_shard(1)
        destination = self.add()
        self.cluster.create_database("other", 2)
        number = self.start_move(source, destination)
        for attempt in range(1, 7):
            # A node's writes stall only once its monitor has met the upload, which takes up to ten seconds.
            self.wait_job(number, "has sent 3 MiB", lambda job: re.search(r" [34]\.\d MiB sent", job["waiting"]))
            destination.write("other", lines([0], day=attempt), consistency="all")
            self.wait_job(number, "is cut", lambda job: "was cut" in job["waiting"])
        self.assert_ends(number, seconds=400)
        self.assert_only_on([destination])


if __name__ == "__main__":
    scenario.main()
