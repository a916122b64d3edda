# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What goes wrong while clients work: processes, network, disks, clocks, members. Each fault begins, lasts, and is mended.

begin() returns the function that mends the fault. One of the two raises unless the fault has taken effect.
"""
import email.utils
import os
import pathlib
import random
import shutil
import signal
import subprocess
import time

import process_cluster as pc

#: Of libfaketime, where Debian puts it.
FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
DAY = 86400
SLOW_CALLS = "fdatasync,fsync,pwrite64"
#: Refilling a server leaves it and the leader with a snapshot, and the judges need one server that has none.
#: A run therefore has only one refill.
REFILLS = ["replace member", "empty volume"]


def can_trace() -> bool:
    scope = pathlib.Path("/proc/sys/kernel/yama/ptrace_scope")
    return bool(shutil.which("strace")) and (os.geteuid() == 0 or not scope.exists() or scope.read_text().strip() == "0")


def names(has_network: bool) -> list[str]:
    """The faults that this machine can cause."""
    out = ["kill one", "kill leader", "kill all", "stop leader", "pause one", "pause leader", *REFILLS]
    if has_network:
        out += ["cut off leader", "cut off one", "cut leader out", "cut leader in", "cut one pair", "cut all"]
    if can_trace():
        out.append("slow disk")
    if os.path.exists(FAKETIME):
        out.append("clock jump")
    return out


def deal(seed: int, has_network: bool) -> list[str]:
    """The faults of one run, in their order. The seeds 2n and 2n + 1 share all kinds between them."""
    order = random.Random(seed // 2)
    others = [name for name in names(has_network) if name not in REFILLS]
    deck = order.sample(REFILLS, len(REFILLS)) + order.sample(others, len(others))
    hand = deck[seed % 2::2]
    return order.sample(hand, len(hand))


class Faults:
    """All that can be done to one cluster. `network`: None where there is only loopback."""

    def __init__(self, cluster, network, random):
        self.cluster, self.network, self.random = cluster, network, random

    def begin(self, name):
        return getattr(self, "do_" + name.replace(" ", "_"))()

    def one(self):
        return self.random.choice(self.cluster.nodes)

    def leader(self):
        """A server that takes itself for the leader."""
        return pc.wait_for("a leader", lambda: next((n for n in self.cluster.nodes if n.status()["leader"] == n.raft), None), 30)

    # -- processes
    def kill(self, nodes):
        for node in nodes:
            node.process.kill()
        for node in nodes:
            if node.process.wait() != -signal.SIGKILL:
                raise pc.ClusterError("%s had ended before it was killed: %s" % (node.name, node.tail()))

        def mend():
            for node in nodes:
                node.start(wait=False)
            for node in nodes:
                node.wait_up()
        return mend

    def do_kill_one(self):
        return self.kill([self.one()])

    def do_kill_leader(self):
        return self.kill([self.leader()])

    def do_kill_all(self):
        return self.kill(self.cluster.nodes)

    def do_stop_leader(self):
        node = self.leader()
        node.stop()
        return node.start

    def pause(self, node):
        node.pause()
        status = pathlib.Path("/proc/%d/status" % node.process.pid)
        pc.wait_for("%s is paused" % node.name, lambda: "(stopped)" in status.read_text())
        return node.resume

    def do_pause_one(self):
        return self.pause(self.one())

    def do_pause_leader(self):
        return self.pause(self.leader())

    # -- network
    def cut(self, pairs):
        for source, target in pairs:
            self.network.cut(source, target)

        def mend():
            pc.wait_for("the cut loses a packet", lambda: any(self.network.is_losing(*pair) for pair in pairs))
            self.network.heal()
        return mend

    def places(self, node):
        at = self.cluster.nodes.index(node)
        return at, [i for i in range(len(self.cluster.nodes)) if i != at]

    def cut_off(self, node):
        at, others = self.places(node)
        return self.cut([(at, o) for o in others] + [(o, at) for o in others])

    def do_cut_off_leader(self):
        return self.cut_off(self.leader())

    def do_cut_off_one(self):
        return self.cut_off(self.one())

    def do_cut_leader_out(self):
        at, others = self.places(self.leader())
        return self.cut([(at, o) for o in others])

    def do_cut_leader_in(self):
        at, others = self.places(self.leader())
        return self.cut([(o, at) for o in others])

    def do_cut_one_pair(self):
        """Non-transitive: two that can't hear each other, and one that hears both."""
        at, others = self.places(self.leader())
        other = self.random.choice(others)
        return self.cut([(at, other), (other, at)])

    def do_cut_all(self):
        everybody = range(len(self.cluster.nodes))
        return self.cut([(a, b) for a in everybody for b in everybody if a != b])

    # -- disk
    def do_slow_disk(self):
        node = self.leader() if self.random.random() < 0.5 else self.one()
        calls = pathlib.Path(node.root, "slow-calls")
        tracer = subprocess.Popen(
            ["strace", "-f", "-qq", "-o", calls, "-e", "trace=" + SLOW_CALLS, "-e",
             "inject=%s:delay_enter=%d" % (SLOW_CALLS, self.random.choice([20000, 100000])),
             "-p", str(node.process.pid)], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

        def mend():
            try:
                pc.wait_for("a write of %s is delayed" % node.name, lambda: "(DELAYED)" in calls.read_text(), 30)
            finally:
                tracer.terminate()
                tracer.wait()
        return mend

    # -- clock
    def do_clock_jump(self):
        """Of one server; what was put right stays so for a while only."""
        node = self.one()
        ahead = self.random.choice([each for each in (-DAY, -3600, 3600, DAY) if each != node.clock.ahead])
        node.set_clock(ahead)

        def has_jumped():
            shown = email.utils.parsedate_to_datetime(pc.request(node.http, "GET", "/status")[1]["Date"])
            return abs(shown.timestamp() - time.time() - ahead) < 60
        return lambda: pc.wait_for("the clock of %s has jumped" % node.name, has_jumped)

    # -- members
    def do_empty_volume(self):
        """One is killed and comes back with an empty directory. Half the time it dies again while it is re-admitted."""
        node = self.leader() if self.random.random() < 0.5 else self.one()
        node.kill()
        shutil.rmtree(node.dir)

        def mend():
            node.start()
            if self.random.random() < 0.5:
                time.sleep(self.random.uniform(0, 0.6))
                self.kill([node])()
            pc.wait_for("%s is re-admitted" % node.name, lambda: pc.request(node.http, "GET", "/ping")[0] == 200, 40)
        return mend

    def do_replace_member(self):
        """One is removed under load, and added again while it goes on."""
        nodes = self.cluster.nodes
        node = self.leader() if self.random.random() < 0.5 else self.one()
        others = [n for n in nodes if n is not node]

        def ask(*words):
            for other in others:
                if self.cluster.ctl(*words, bind=other.http).returncode == 0:
                    return True
            return False

        def mend():
            pc.wait_for("%s is a member again" % node.name, lambda: ask("add-meta", node.http), 40, 0.2)

        def is_removed():
            ask("remove-meta", "-y", node.http)
            return all(node.raft not in (other.status()["peers"] or [node.raft]) for other in others)
        pc.wait_for("%s is removed" % node.name, is_removed, 40, 0.2)
        return mend


class Clock:
    """The wall clock of one server, as a file that libfaketime reads at every look at it."""

    def __init__(self, path, ahead):
        self.path = path
        self.set(ahead)

    def set(self, ahead):
        self.ahead = ahead
        with open(self.path + ".new", "w", encoding="ascii") as f:
            f.write("%+d\n" % ahead)
        os.replace(self.path + ".new", self.path)

    def environment(self):
        # The library has a lock around each look at a clock: a thread of the lowest priority must not hold it all the time.
        return {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": self.path, "FAKETIME_NO_CACHE": "1",
                "FAKETIME_DONT_FAKE_MONOTONIC": "1", "INFLUXDB_META_IDLE_POLL_TIME": "0s"}


def last_for(seconds, clients):
    """A fault lasts this long, or until a client has failed."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline and not any(c.failure for c in clients):
        time.sleep(0.02)
