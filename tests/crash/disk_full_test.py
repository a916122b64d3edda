#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Disks fill up under load: of a follower, the leader, a majority, all, and the only server. A server with a full disk
says so in /health, in its log and to who wants to write; it goes on answering reads, comes back by itself when there
is room, and has lost nothing. And the other kind of full, where writes succeed and the sync fails.
"""
import contextlib
import json
import os
import random
import re
import time
import unittest

import crash_kit as kit
import harness
import mounts
import process_cluster as pc

DISK_MEGABYTES = 150
#: The state grows for as long as it goes on, and with it what a server needs before it can give anything back.
DISK_MEGABYTES_OF_SOAK = 300
CLIENTS = 3
#: Of CI, by file system: who is hit.
CYCLES = {"tmpfs": ["follower", "leader", "majority", "all"], "ext4": ["leader", "all", "follower"]}
CYCLES_OF_ONE = 3
#: Within which a server is back when there is room.
BACK_SECONDS = pc.Exactly(10)
FULL = "the disk of this member is full"


def reasons(node):
    _, _, body = pc.request(node.http, "GET", "/health", timeout=5)
    return {r["code"]: r["text"] for r in json.loads(body)["reasons"]}


def is_full(node):
    return "full" in reasons(node).get("disk-full", "")


def is_read_only(node):
    """The others that are full have nothing to write to their log: they lack a snapshot, and room for it."""
    return "read-only" in reasons(node).get("disk-full", "")


def said_since(node, offset):
    with open(node.log, "rb") as log:
        log.seek(offset)
        return log.read()


class DiskFullTest(unittest.TestCase):
    def setUp(self):
        self.scratch = self.enterContext(kit.scratch())

    def disk(self, kind, where):
        megabytes = DISK_MEGABYTES if kit.MINUTES is None else DISK_MEGABYTES_OF_SOAK
        try:
            if kind == "tmpfs":
                return mounts.Tmpfs(where, megabytes)
            return mounts.Ext4(where, megabytes, self.scratch)
        except mounts.Unavailable as e:
            self.skipTest("SKIPPED: no %s of its own on this machine: %s" % (kind, e))

    @contextlib.contextmanager
    def cluster(self, size, kind):
        with harness.Cluster(size=size, settings=kit.SETTINGS) as cluster, contextlib.ExitStack() as stack:
            disks = {}
            for node in cluster.nodes:
                where = os.path.join(node.root, "disk")
                disks[node] = stack.enter_context(self.disk(kind, where))
                node.dir = os.path.join(where, "meta")
                stack.callback(node.kill)
            yield cluster, disks

    def test_of_three_tmpfs(self):
        self.of_three("tmpfs")

    def test_of_three_ext4(self):
        self.of_three("ext4")

    def of_three(self, kind):
        back = []
        with self.cluster(3, kind) as (cluster, disks):
            cluster.form()
            with kit.LogGrower(cluster.nodes, pause=0), harness.Writers(cluster.nodes, CLIENTS) as writers:
                for number in kit.Rounds(len(CYCLES[kind])):
                    who = CYCLES[kind][number - 1] if kit.MINUTES is None else random.choice(CYCLES["tmpfs"])
                    writers.wait_progress(2, 40)
                    victims = self.choose(cluster, who)
                    self.fill(cluster, disks, victims)
                    if len(victims) == 1:
                        writers.wait_progress(3, 40)
                    back.append(self.make_room(disks, victims))
                    writers.wait_progress(2, 40)
                    kit.check_everywhere(cluster.nodes, writers.acknowledged())
            cluster.check_whole(acknowledged=writers.acknowledged())
            for node in cluster.nodes:
                self.assert_quiet_log(node, 400 * len(back))
        print("%d cycles on %s, %d acknowledged commands, none lost; back after %.1f s at most" % (
            len(back), kind, writers.count(), max(back)), flush=True)

    def assert_quiet_log(self, node, lines_max):
        """Each applied change may log its event once; every other line counts against the limit."""
        said = said_since(node, 0)
        events = set(re.findall(rb" msg=Event id=(\d+) ", said))
        self.assertLess(said.count(b"\n") - len(events), lines_max, "a full disk must not fill the log")

    @staticmethod
    def choose(cluster, who):
        leader = cluster.leader(seconds=30)
        followers = [n for n in cluster.nodes if n is not leader]
        return {"leader": [leader], "follower": followers[:1], "majority": [leader, followers[0]],
                "all": cluster.nodes}[who]

    def fill(self, cluster, disks, victims):
        # Without a majority nothing is written any more, and the third disk is never asked.
        needed = min(len(victims), len(cluster.nodes) // 2 + 1)
        began = {n: os.path.getsize(n.log) for n in victims}

        def full():
            for node in victims:
                disks[node].fill()   # again: what a snapshot made superfluous is given back
            return sum(is_full(n) for n in victims) >= needed
        pc.wait_for("the disks of %s are full" % [n.name for n in victims], full, 60, interval=0.05)
        for node in victims:
            self.assertTrue(node.alive(), node.tail())
            self.assertEqual(pc.request(node.http, "GET", "/?index=0")[0], 200, "reads go on")
        for node in [n for n in victims if is_full(n)]:
            if is_read_only(node):
                status, _, body = node.execute(harness.create("d-refused"))
                self.assertEqual((status, json.loads(body)), (503, {"error": FULL}))
            pc.wait_for("the log of %s says it" % node.name,
                        lambda n=node: b"The disk is full" in said_since(n, began[n]), 5)

    @staticmethod
    def make_room(disks, victims):
        began = time.monotonic()
        for node in victims:
            disks[node].make_room()
        for node in victims:
            pc.wait_for("%s is well again" % node.name, lambda n=node: not is_full(n) and n.status()["leader"],
                        BACK_SECONDS)
        return time.monotonic() - began

    def test_of_one(self):
        with self.cluster(1, "ext4") as (cluster, disks):
            node = cluster.nodes[0]
            cluster.form()
            for number in kit.Rounds(CYCLES_OF_ONE):
                with kit.LogGrower([node], pause=0), harness.Writers([node], CLIENTS) as writers:
                    for writer in writers.all:
                        writer.label += "-%d" % number
                    writers.wait_progress(2, 40)
                    self.fill(cluster, disks, [node])
                    if number % 2 == 0:   # it starts on a full disk, too
                        node.stop()
                        node.start()
                        kit.check_everywhere([node], writers.acknowledged())
                    self.make_room(disks, [node])
                    writers.wait_progress(2, 40)
                kit.check_everywhere([node], writers.acknowledged())
            self.assert_quiet_log(node, 400 * number)

    def test_late_error(self):
        with harness.Cluster(size=1, settings=kit.SETTINGS) as cluster, contextlib.ExitStack() as stack:
            node = cluster.nodes[0]
            backing = stack.enter_context(self.disk("tmpfs", os.path.join(self.scratch, "backing")))
            disk = stack.enter_context(mounts.LateExt4(os.path.join(node.root, "disk"), 4 * DISK_MEGABYTES, backing))
            node.dir = os.path.join(disk.where, "meta")
            stack.callback(node.kill)
            cluster.form()
            with kit.LogGrower([node], pause=0), harness.Writers([node], CLIENTS) as writers:
                writers.wait_progress(5, 40)
                backing.fill()
                # Once the file system took more than there is, nothing that it says can be relied on: no second try.
                pc.wait_for("the server ends", lambda: not node.alive(), 60)
            self.assertEqual(node.process.returncode, 1, node.tail())
            self.assertIn("Fatal Raft error", node.tail(5000))
            backing.make_room()
            disk.power_on()
            node.start()
            kit.check_everywhere([node], writers.acknowledged())
            kit.Client(node).create_soon("d-after")


if __name__ == "__main__":
    mounts.enter_namespace()
    kit.main()
