#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server is killed at every call, one after the other, by which it changes a file: while it founds its group, runs,
makes segments and snapshots, starts again, joins and is removed. Afterwards it comes up and has what it acknowledged.
"""
import os
import random
import time
import unittest

import crash_kit as kit
import harness
import process_cluster as pc

SEGMENT_BYTES = 32 << 20
#: A round that takes longer is mentioned.
SLOW_SECONDS = 8


class Sweep:
    """Runs a scenario again and again, killed one call later each time."""

    def __init__(self, name, cluster):
        self.name, self.cluster = name, cluster
        self.killed = []

    def run(self, scenario, choose):
        """`scenario(node)` does everything with a server that is traced already, and checks it afterwards. `choose`
        says which of its calls CI takes; with --minutes it is all of them."""
        # A slow run takes more snapshots, and the other runs would end before its last calls.
        calls = min((self.once(scenario, 0, "kill") for _ in range(3)), key=lambda run: len(run.names))
        chosen = choose(calls) if kit.MINUTES is None else range(1, len(calls.names) + 1)
        torn = calls.writes(set(chosen) & set(calls.distinct()) if kit.MINUTES is None else chosen)
        points = [("kill", n) for n in chosen] + [("torn", n) for n in torn]
        if kit.MINUTES is not None:
            random.shuffle(points)
        rounds = 0
        for rounds in kit.Rounds(len(points)):
            action, number = points[(rounds - 1) % len(points)]
            done = self.once(scenario, number, action)
            if done.hit:
                self.killed.append((action, done.hit[1]))
        self.report(len(calls.names))
        if rounds < len(points):   # a short soak; the next one has another order
            return
        # A number may mean another call each time, since threads don't always take turns alike; but it is a call.
        reached = {kit.kind_of(name) for _, name in self.killed}
        seen = {kit.kind_of(calls.names[n - 1]) for n in chosen}
        if len(self.killed) < 0.8 * len(points) or len(seen & reached) < len(seen) / 2:
            raise pc.ClusterError("%s: %d kills of %d, and none at %s" % (
                self.name, len(self.killed), len(points), sorted(seen - reached)))

    def once(self, scenario, number, action):
        # One directory for all: names and ports don't matter, and there is one log to look at.
        node = self.cluster.nodes[0]
        kit.traced(node, number, action)
        began = time.monotonic()
        try:
            calls = scenario(node)
            if time.monotonic() - began > SLOW_SECONDS:
                print("%s, %s at %s: %.1f s" % (self.name, action, calls.hit, time.monotonic() - began), flush=True)
            return calls
        except Exception as e:
            raise pc.ClusterError("%s, %s at call %d: %s" % (self.name, action, number, e)) from e
        finally:
            node.kill()

    def report(self, calls):
        kinds = {}
        for _, call in self.killed:
            kinds[call.split(" ")[0]] = kinds.get(call.split(" ")[0], 0) + 1
        print("%s: %d calls, %d kills: %s" % (self.name, calls, len(self.killed),
                                              ", ".join("%s %d" % k for k in sorted(kinds.items()))), flush=True)


def wait_end_or(node, condition, seconds=60):
    """Until the server was killed, or the condition holds; then it is told to end."""
    pc.wait_for("the scenario ends", lambda: not node.alive() or quietly(condition), seconds)
    if node.alive():
        node.stop()
    calls = kit.Calls(node)
    # Killed where it was meant to be: anything else is a crash of its own.
    wanted = {0, 137} if calls.hit else {0}
    if node.process.returncode not in wanted:
        raise pc.ClusterError("the server ended with %s: %s" % (node.process.returncode, node.tail()))
    kit.untraced(node)
    return calls


def quietly(condition):
    try:
        return condition()
    except (OSError, ValueError, pc.http.client.HTTPException, pc.ClusterError):
        return False   # It may have been killed meanwhile.


def files_in(*path):
    try:
        return os.listdir(os.path.join(*path))
    except FileNotFoundError:
        return []


class KillPointsTest(unittest.TestCase):
    def setUp(self):
        kit.require_tracing(self)

    def test_founding_a_single_server(self):
        def scenario(node):
            pc.shutil.rmtree(node.dir, ignore_errors=True)
            client = kit.Client(node)
            node.start(wait=False, args=["-single-server"])
            calls = wait_end_or(node, lambda: client.create("d-%d" % len(client.sent)))
            node.start(args=["-single-server"])
            client.create_soon("d-after")
            client.check()
            return calls
        self.sweep("founding, -single-server", scenario)

    def test_founding_by_add_meta(self):
        def scenario(node):
            pc.shutil.rmtree(node.dir, ignore_errors=True)
            client = kit.Client(node)
            node.start(wait=False)
            calls = wait_end_or(node, lambda: node.status() and self.cluster.ctl("add-meta", node.http).returncode == 0
                                and client.create("d-1"))
            node.start()
            self.cluster.add_meta(node)   # again, in any case
            client.create_soon("d-after")
            client.check()
            return calls
        self.sweep("founding, add-meta", scenario, kit.Calls.distinct)

    def test_commands_segments_snapshots_restart(self):
        def scenario(node):
            kit.clone(base, node.dir)
            client = kit.Client(node)
            client.sent |= names
            client.acknowledged |= names
            node.start(wait=False)

            def more():
                return (client.create("d-%d" % len(client.sent)) and client.send(kit.filler(40000)) and
                        "log-%020d.seg" % 1 not in files_in(node.dir, "raft", "log"))
            calls = wait_end_or(node, more)
            node.start()
            client.create_soon("d-after")
            client.check()
            return calls

        with harness.Cluster(size=1, settings=kit.SETTINGS) as cluster:
            base, names = self.make_base(cluster)
        self.sweep("start, commands, segments, snapshots", scenario)

    def test_joining(self):
        def scenario(node):
            pc.shutil.rmtree(node.dir, ignore_errors=True)
            node.start(wait=False)
            calls = wait_end_or(node, lambda: node.status() and self.cluster.ctl(
                "add-meta", node.http, bind=self.other.http).returncode == 0)
            node.start()
            self.join(node)
            self.leave(node)
            return calls
        def choose(calls):
            # The leader waits 30 s for a learner that has files already: not in CI.
            return [n for n in calls.distinct() if "/raft/" not in calls.names[n - 1]]
        self.sweep_beside_another("joining", scenario, choose)

    def test_removal(self):
        def scenario(node):
            prefix = node.prefix
            kit.untraced(node)
            node.start()
            self.join(node)
            node.stop()
            node.prefix = prefix
            node.start(wait=False)

            def removed():
                return (node.status() and self.cluster.leader() and self.ask_removal(node) and
                        node.state()["state"] == "removed" and not files_in(node.dir, "raft", "log"))
            calls = wait_end_or(node, removed)
            node.start()
            self.leave(node)
            return calls
        self.sweep_beside_another("removal", scenario, kit.Calls.distinct)

    def join(self, node):
        def joined():
            return self.cluster.ctl("add-meta", node.http, bind=self.other.http).returncode == 0
        pc.wait_for("%s joins" % node.name, joined, 60, interval=0.1)
        self.client.create_soon("d-%d" % len(self.client.sent))
        self.cluster.wait_equal(30)
        self.client.check(node)

    def ask_removal(self, node):
        return self.cluster.ctl("remove-meta", "-y", node.http, bind=self.other.http).returncode == 0

    def leave(self, node):
        """Out of the cluster, whatever it was; its directory has nothing of Raft then."""
        def left():
            return self.other.status()["peers"] == [self.other.raft] or (self.ask_removal(node) and False)
        pc.wait_for("%s leaves" % node.name, left, 60, interval=0.1)
        pc.wait_for("%s wipes itself" % node.name, lambda: node.state()["state"] in ("removed", "new"), 30)
        node.stop()
        self.assertEqual(files_in(node.dir, "raft", "log") + files_in(node.dir, "raft", "snapshots"), [])
        self.client.create_soon("d-%d" % len(self.client.sent))
        self.client.check()

    def sweep_beside_another(self, name, scenario, choose):
        began = time.monotonic()
        with harness.Cluster(size=2, settings=kit.SETTINGS) as self.cluster:
            self.other = self.cluster.nodes[1]
            self.other.start()
            self.cluster.add_meta(self.other, bind=self.other.http)
            self.client = kit.Client(self.other)
            Sweep(name, self.cluster).run(scenario, choose)
        print("%s: %.1f s" % (name, time.monotonic() - began), flush=True)

    @staticmethod
    def make_base(cluster):
        """A stopped server whose segment is nearly full -> its directory, and the names that it knows."""
        node = cluster.nodes[0]
        node.settings = dict(node.settings, **{"snapshot-log-bytes": 4 * SEGMENT_BYTES})   # the one segment stays
        node.start(args=["-single-server"])
        client = kit.Client(node)
        client.create_soon("d-base")
        segment = os.path.join(node.dir, "raft", "log", "log-%020d.seg" % 1)

        def used():
            with open(segment, "rb") as f:
                return len(f.read().rstrip(b"\0"))
        while SEGMENT_BYTES - used() > 1 << 20:
            client.send(kit.filler(900000))
        while SEGMENT_BYTES - used() > 100000:
            client.send(kit.filler(30000))
        node.stop()
        cluster.own_root = False   # it is used after the cluster is gone
        return node.dir, set(client.acknowledged)

    def sweep(self, name, scenario, choose=kit.Calls.thinned):
        began = time.monotonic()
        with harness.Cluster(size=1, settings=kit.SETTINGS) as self.cluster:
            Sweep(name, self.cluster).run(scenario, choose)
        print("%s: %.1f s" % (name, time.monotonic() - began), flush=True)


if __name__ == "__main__":
    kit.main()
