# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A full disk cuts a record in a sender's handoff queue. Only a real node writes such a queue, and crashes on it."""
import contextlib
import os
import shutil
import time
import unittest
from pathlib import Path

import disk_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import DAY, START, data_node, pc
from status_kit import codes, status, wait_status

PAGE = 4096
SETTINGS = data_node.Settings(quick_handoff=True, announce_interval="300ms")


class CutHandoff(unittest.TestCase):
    def begin(self, shards, start=START):
        self.start = start
        self.cluster = self.enterContext(kit.Cluster(1))
        self.sender = self.cluster.form().new_data(SETTINGS)
        self.enterContext(disk_kit.handoff_volume(self.sender, 8 << 20))
        self.cluster.must("add-data", self.sender.start().tcp)
        (self.target,) = self.cluster.join_data(1, SETTINGS)
        self.cluster.create_database(DATABASE, 2)
        for day in range(shards):
            self.sender.write(DATABASE, f"m,s=0 v=0i {start + day * DAY}", consistency="all")
        self.cluster.let_the_leader_see()
        self.target.kill()
        self.queues = Path(self.sender.root, "hh")

    def write(self, day, number, text="x" * 100):
        self.sender.write(DATABASE, f'm,s=0 v={number}i,text="{text}" {self.start + day * DAY + number}')

    def cut(self, replaced_bytes):
        """In the queue of each day's shard, the next record replaces that many bytes at the end of one record."""
        def size(day):
            (file,) = self.queues.glob(f"*/{day + 1}/*")
            return file.stat().st_size
        for day, replaced in enumerate(replaced_bytes):
            self.write(day, 1)
            record = pc.wait_for("a record", lambda day=day: max(size(day) - 8, 0), 10)
            # A queue ends with a footer of eight bytes. The retry begins at that place in the page that was filled.
            self.write(day, 2, "x" * (PAGE + 92 + replaced - 3 * record))
            pc.wait_for("the next record", lambda day=day, record=record: size(day) > record + 8, 10)
        with (self.queues / "foreign").open("wb", buffering=0) as file, contextlib.suppress(OSError):
            while file.write(bytes(PAGE)):
                pass
        for day in range(len(replaced_bytes)):
            self.write(day, 3)
            pc.wait_for("the record is cut", lambda day=day: size(day) == PAGE, 10)
        os.remove(self.queues / "foreign")
        for day in range(len(replaced_bytes)):
            self.write(day, 4)

    def set_queues_aside(self):
        self.sender.stop()
        for folder in self.queues.glob("[0-9]*"):
            shutil.move(folder, Path(self.cluster.root, "set-aside-" + folder.name))
        self.sender.start()
        wait_status(self.cluster, "it is back", lambda found: found["data_nodes"][0]["state"] == "up")

    def assert_healed(self, shards):
        self.cluster.must("heal", *kit.TO_THE_END)
        for shard in range(1, shards + 1):
            held = [{place for place in node.read_shard(DATABASE, shard) if place[1] == b"v"
                     and 0 <= place[2] - START - (shard - 1) * DAY < 5} for node in (self.sender, self.target)]
            self.assertEqual((len(held[0]), held[1]), (5, held[0]), shard)

    def test_no_position_of_the_cut_crashes_a_node(self):
        # A record has 161 bytes. The sender does not send one that is cut within its first 20.
        replaced = [count for count in range(9, 142) if count != 19]
        self.begin(len(replaced))
        self.cut(replaced)
        self.target.start()
        pc.wait_for("the queues end", lambda: not self.sender.handoff_queues(), 60, 0.5)
        self.assertEqual([node.alive() for node in (self.sender, self.target)], [True, True])
        self.assertGreater(self.target.gateway.refusals("damaged-write"), 120)
        wait_status(self.cluster, "it is reported", lambda found: "handoff-dropped" in codes(found), 120)
        self.assert_healed(len(replaced))

    def test_a_queue_waits_if_its_sender_would_crash(self):
        """After this cut, the next byte is the point's length, 141, which the sender takes for a negative one."""
        self.begin(1)
        self.cut([19])
        self.target.start()
        wait_status(self.cluster, "it is reported", lambda found: "handoff-stalled" in codes(found), 120)
        self.assertEqual([node.alive() for node in (self.sender, self.target)], [True, True])
        self.set_queues_aside()
        self.assert_healed(1)

    def test_the_status_names_the_sender(self):
        self.begin(1)
        self.sender.settings = data_node.Settings(announce_interval="300ms")
        self.sender.stop()
        self.sender.start()
        self.cut([20])
        self.target.start()
        pc.wait_for("the gateway withholds it", lambda: self.target.gateway.refusals("damaged-write"), 60, 0.2)
        wait_status(self.cluster, "it names the sender", lambda found: any(
            each["code"] == "handoff-dropped" and self.sender.tcp in each["text"] for each in found["reasons"]), 60)
        wait_status(self.cluster, "no handoff is awaited", lambda found: "data-node-catching-up" not in codes(found))
        self.cluster.must("entropy", "repair", "1", *kit.TO_THE_END)
        self.assert_healed(1)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 15)
        pc.wait_for("the sender purges its queue", lambda: not self.sender.handoff_queues(), 90, 1)
        self.cluster.ctl("maintenance", "start", self.sender.tcp, "-dry-run")
        self.assertEqual(status(self.cluster)["verdict"], "ok")

    def test_recent_points_behind_the_cut_arrive_without_an_operator(self):
        self.begin(1, time.time_ns())
        self.start = time.time_ns()  # A fill takes nothing from before the gateways' first reports.
        self.cut([20])
        self.target.start()
        pc.wait_for("the fill", lambda: "shard.fill" in self.cluster.must("events"), 90, 1)
        self.assertLessEqual(set(self.sender.read_shard(DATABASE, 1)), set(self.target.read_shard(DATABASE, 1)))

    def test_without_a_gateway_the_remedy_of_the_manual_ends_the_crashes(self):
        self.begin(1)
        self.target.has_gateway = False
        self.cut([20])
        self.target.start(wait=False)
        pc.wait_for("the receiver crashes", lambda: not self.target.alive(), 60)
        self.set_queues_aside()
        self.target.start()
        wait_status(self.cluster, "both are up", lambda found: "data-node-down" not in codes(found))
        self.assert_healed(1)

    def test_heal_skips_and_names_a_point_with_a_wrong_time(self):
        self.begin(1)
        self.target.start()
        self.target.write_shard(DATABASE, 1, [f"m,s=7 v=7i {START - 126 * DAY}", *lines([6])])
        self.sender.write_shard(DATABASE, 1, lines([5]))
        pc.wait_for("the node is back", lambda: status(self.cluster)["verdict"] == "ok", 30, 0.3)
        self.assertRegex(self.cluster.must("entropy", "repair", "1", *kit.TO_THE_END) + self.cluster.must("jobs",
                                                                                                          "show", "1"),
                         "(?s)skipped.*s=7.*2023-07-11")
        self.assertEqual((numbers_on(self.sender), numbers_on(self.target)), ([0, 5, 6], [0, 5, 6, 7]))
        scenario.delete(self.target, f"DELETE FROM m WHERE time = {START - 126 * DAY}", DATABASE)
        self.assertEqual(numbers_on(self.target), [0, 5, 6])


if __name__ == "__main__":
    scenario.main()
