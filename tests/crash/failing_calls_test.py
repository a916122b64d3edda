#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Every call by which a running server changes a file fails once: EIO, no space. The server goes on, or ends and says
why; either way what it acknowledged is there after the next start. And a sync that fails is never taken for done: the
kernel forgets what it could not write, so here each later sync of that file does nothing, and then the power goes.
"""
import errno
import random
import unittest

import crash_kit as kit
import harness
import mounts
import process_cluster as pc

IMAGE_MEGABYTES = 320
#: What a server answers for is asked of it after so many commands more.
COMMANDS = 8


class FailingCallsTest(unittest.TestCase):
    def setUp(self):
        kit.require_tracing(self)
        self.scratch = self.enterContext(kit.scratch())

    def run_once(self, node, number, action, power=None):
        """Start, commands, a snapshot; -> what was called. With `power`, a disk, it is cut at the end."""
        kit.traced(node, number, action)
        client = kit.Client(node)
        client.sent |= self.names
        client.acknowledged |= self.names
        node.start(wait=False)
        pc.wait_for("it is up, or has ended", lambda: not node.alive() or self.is_up(node), 60)
        for i in range(COMMANDS):
            if node.alive() and client.create("d-new-%d" % i):
                client.send(kit.filler(20000))
        if power is not None:
            power.cut_power()
            node.kill()
            power.power_on()
        elif node.alive():
            node.stop()
        if power is None and node.process.returncode not in (0, 1):
            raise pc.ClusterError("it ended with %s: %s" % (node.process.returncode, node.tail()))
        ended_badly = node.process.returncode == 1
        if ended_badly and "run: " not in node.tail() and "Fatal Raft error" not in node.tail():
            raise pc.ClusterError("it ended without a reason: %s" % node.tail())
        calls = kit.Calls(node)
        kit.untraced(node)
        node.start()
        client.create_soon("d-after")
        client.check()
        node.kill()
        return calls, len(client.acknowledged)

    @staticmethod
    def is_up(node):
        try:
            return bool(node.status()["leader"])
        except (OSError, ValueError, pc.http.client.HTTPException):
            return False

    def make_base(self, cluster):
        node = cluster.nodes[0]
        node.start(args=["-single-server"])
        client = kit.Client(node)
        client.create_soon("d-base")
        node.stop()
        self.names = set(client.acknowledged)
        return node.dir

    def points(self, calls, wanted):
        numbers = [n for n in (calls.distinct() if kit.MINUTES is None else range(1, len(calls.names) + 1))
                   if wanted(calls.names[n - 1])]
        if kit.MINUTES is not None:
            random.shuffle(numbers)
        return numbers

    def test_each_call_fails_once(self):
        with harness.Cluster(size=2, settings=kit.SETTINGS) as cluster:
            base, node = self.make_base(cluster), cluster.nodes[1]
            kit.clone(base, node.dir)
            calls, _ = self.run_once(node, 0, "kill")
            points = [(n, e) for n in self.points(calls, lambda name: True) for e in (errno.EIO, errno.ENOSPC)]
            for round_number in kit.Rounds(len(points)):
                number, error = points[(round_number - 1) % len(points)]
                kit.clone(base, node.dir)
                with self.subTest(call=calls.names[number - 1], error=errno.errorcode[error]):
                    self.run_once(node, number, str(error))
            print("%d failing calls" % round_number, flush=True)

    def test_a_failed_sync_is_never_taken_for_done(self):
        with harness.Cluster(size=2, settings=kit.SETTINGS) as cluster:
            base, node = self.make_base(cluster), cluster.nodes[1]
            try:
                mounts.probe_power_cut(self.scratch)
                disk = self.enterContext(mounts.Ext4(node.dir, IMAGE_MEGABYTES, self.scratch))
            except mounts.Unavailable as e:
                self.skipTest("SKIPPED: no power cuts on this machine: %s" % e)
            self.addCleanup(node.kill)
            kit.clone_into(base, disk.where)
            calls, acknowledged = self.run_once(node, 0, "kill", disk)
            self.assertGreater(acknowledged, COMMANDS, "without a fault all is acknowledged")
            points = self.points(calls, lambda name: "sync" in name)
            for round_number in kit.Rounds(len(points)):
                number = points[(round_number - 1) % len(points)]
                kit.clone_into(base, disk.where)
                with self.subTest(call=calls.names[number - 1]):
                    self.run_once(node, number, "bad-sync", disk)
            print("%d failed syncs, then no power" % round_number, flush=True)


if __name__ == "__main__":
    mounts.enter_namespace()
    kit.main()
