# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Transfers continue on data nodes that pause or are slow, and take their files from the best replica."""
import concurrent.futures
import dataclasses
import glob
import os
import threading
import time

import disk_kit
import job_kit
import operator_kit
import restore_kit
import scenario
from certificate_kit import self_signed
from job_kit import DATABASE, SLOW, bulk, is_receiving, lines
from scenario import DAY, START, pc


class LongTransfers(job_kit.JobCase):
    def metric(self, name):
        text = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode()
        (value,) = [line.split()[-1] for line in text.splitlines() if line.startswith(name + " ")]
        return float(value)

    def move_through_a_pause(self, source, role):
        (other,) = self.owners() - {source}
        source.write(DATABASE, bulk(), consistency="all")
        for node in (source, other):
            node.flush_shard(1)
        size = sum(map(os.path.getsize, disk_kit.files_of(source, DATABASE, 1, ".tsm")))
        destination = self.add()
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        paused = source if role == "source" else destination
        paused.pause()
        time.sleep(4)
        paused.resume()
        self.assert_ends(job, seconds=120)
        self.assertEqual(self.metric("almanac_job_uploaded_bytes_total"), size)
        self.assert_only_on([other, destination])

    def test_an_upload_continues_after_a_pause_of_either_node(self):
        for role, index in (("destination", "inmem"), ("source", "tsi1")):
            with self.subTest(role):
                source, _ = self.begin(2, SLOW, index)
                self.move_through_a_pause(source, role)

    def test_an_upload_over_tls_continues_after_a_pause(self):
        self.cluster = self.enterContext(operator_kit.Cluster(1, SLOW))
        self.cluster.nodes[0].settings = {"data-use-tls": True, "data-insecure-tls": True}
        self.cluster.form()
        self.settings = dataclasses.replace(operator_kit.QUICK, tcp_tls=self_signed(self.cluster.root))
        source, _ = self.add(), self.add()
        self.cluster.create_database(DATABASE)
        source.write(DATABASE, lines(range(1000)), consistency="all")
        self.move_through_a_pause(source, "destination")

    def test_a_restore_continues_after_a_pause(self):
        if not scenario.REAL:
            self.skipTest("the fake shows no file before an upload has ended")
        (node,) = self.begin()
        for part in range(15):
            node.write(DATABASE, [line.replace("bulk", f"bulk{part}") for line in bulk()])
        directory = restore_kit.back_up(self.cluster)
        partial = os.path.join(node.data_dir, "again", "rp", "*", "*.tsm.tmp")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            restored = pool.submit(self.cluster.must, "restore", "-y", "-db", DATABASE, "-newdb", "again", directory)
            first = pc.wait_for("the upload runs", lambda: glob.glob(partial), 60, 0.001)[0]
            with open(first, "rb") as file:
                node.pause()
                time.sleep(4)
                node.resume()
                restored.result()
                self.assertGreater(os.fstat(file.fileno()).st_nlink, 0, "the first attempt was kept")
        self.assertEqual(node.count("again"), 1000)

    def test_a_node_whose_every_flush_is_slow_sends_its_shard(self):
        self.begin(keys={"move-grace": "1s"})
        # A real node then needs over a second for each flush of the points below.
        self.settings = dataclasses.replace(
            self.settings, extra={"data": {"compact-throughput": "40k", "compact-throughput-burst": "40k"}})
        slow = self.add()
        self.assert_ends(self.start_move(self.cluster.data[0], slow))
        with open(os.path.join(slow.data_dir, "slow"), "w", encoding="ascii"):
            pass  # The fake's setting.
        stopped, texts = threading.Event(), bulk()[:60]

        def write():
            while not stopped.wait(0.1):
                slow.write(DATABASE, [*texts, f"clock v=1 {START + time.monotonic_ns() % DAY}"])
        writer = threading.Thread(target=write)
        slow.write(DATABASE, texts)
        writer.start()
        try:
            for _ in range(2):
                slow.write(DATABASE, texts)
                began = time.monotonic()
                slow.backup_shard(1, since=2**62)
                self.assertGreater(time.monotonic() - began, 1.1)
            job = self.start_move(slow, self.cluster.data[0])
            self.wait_job(job, "has copied the shard",
                          lambda state: state["tasks"][0]["step"] not in ("queued", "clear", "copy"), 200)
        finally:
            stopped.set()
            writer.join()
        self.assert_ends(job, seconds=200)
        self.assert_only_on([self.cluster.data[0]])

    def set_newest_file_aside(self, node):
        """As the node does with a file that it cannot read."""
        newest = disk_kit.files_of(node, DATABASE, 1, ".tsm")[-1]
        disk_kit.restart(node, lambda: os.rename(newest, newest + ".bad"))

    def test_a_move_copies_the_larger_replica_when_its_source_has_a_bad_file(self):
        source, other = self.begin(2, {"verify-interval": "0s"})
        source.flush_shard(1)
        source.write(DATABASE, bulk() + lines(range(1000, 2000)), consistency="all")
        for node in (source, other):
            node.flush_shard(1)
        self.set_newest_file_aside(source)
        destination = self.add()
        self.assert_ends(self.start_move(source, destination))
        self.assertEqual(self.metric("almanac_job_written_values_total"), 0)
        self.assert_only_on([other, destination], range(2000))

    def test_a_large_gap_that_sizes_do_not_show_starts_a_refill(self):
        if not scenario.REAL:
            self.skipTest("a million values are too many for the fake")
        source, other = self.begin(2, {"verify-interval": "0s"})
        source.flush_shard(1)
        fields = ",".join(f"f{number}=1i" for number in range(100))
        for first in range(0, 15000, 1000):
            points = [f"wide {fields} {START + n}" for n in range(first, first + 1000)]
            source.write(DATABASE, points, consistency="all")
        for node in (source, other):
            node.flush_shard(1)
        self.set_newest_file_aside(source)
        destination = self.add()
        job = self.start_move(source, destination)
        self.wait_step(job, "catch-up")
        destination.write_shard(DATABASE, 1, lines([1000]))
        self.wait_step(job, "clear")
        self.assert_ends(job, seconds=200)
        print("values written one by one:", written := self.metric("almanac_job_written_values_total"))
        self.assertLess(written, 1_100_000)
        self.assertEqual(self.owners(), {other, destination})
        for node in (other, destination):
            self.assertEqual(node.count(DATABASE), 1001)
            self.assertEqual(node.query("SELECT count(f99) FROM wide", DATABASE)[0]["count"], 15000)


if __name__ == "__main__":
    scenario.main()
