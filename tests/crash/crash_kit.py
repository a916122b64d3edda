# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the crash tests share: the harness of tests/cluster, a client that knows what was acknowledged, servers that
end at a given system call, and what must be true of the state afterwards.
"""
import argparse
import contextlib
import http.client
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "tests", "cluster")]

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import wire  # noqa: E402

#: Quick elections, and a snapshot every few commands: crashes also meet snapshots and compaction.
SETTINGS = dict(harness.QUICK, **{"snapshot-log-bytes": 65536})

TRACER = None
#: How long each test goes on; None: a fixed, short run, for CI.
MINUTES = None


def filler(size):
    """A command that is ordered, logged and rejected: the log grows, the state doesn't."""
    return wire.encode_command(wire.command("DropUser", Name="f" * size))


class Client:
    """Sends commands to one server and knows what it may rely on."""

    def __init__(self, node):
        self.node = node
        self.sent, self.acknowledged = set(), set()

    def create(self, name):
        """-> whether it was acknowledged. Every name is sent once."""
        self.sent.add(name)
        answer = self.send(harness.create(name))
        if answer is None or "Error" in answer:
            return False
        self.acknowledged.add(name)
        return True

    def send(self, command, timeout=15):
        """-> the Response, or None if there was none. Goes to the leader that a 307 names: on a busy machine another
        server may lead at any time."""
        try:
            status, headers, body = self.node.execute(command, timeout=timeout)
            if status == 307:
                leader = headers["Location"].split("/")[2]
                status, _, body = pc.request(leader, "POST", "/execute", command, self.node.headers, timeout)
        except (OSError, http.client.HTTPException):
            return None
        return wire.decode_response(body) if status == 200 else None

    def create_soon(self, name, seconds=30):
        """Until a server without a quorum has one; names that end in -again may be there already."""
        def created():
            if not self.node.alive():
                raise pc.ClusterError("%s ended with %s: %s" % (self.node.name, self.node.process.returncode,
                                                                self.node.tail()))
            self.sent.add(name)
            answer = self.send(harness.create(name))
            if answer is not None:
                self.acknowledged.add(name)
            return answer is not None
        pc.wait_for("%s orders a command" % self.node.name, created, seconds)

    def check(self, node=None):
        """What is there was sent, and what was acknowledged is there."""
        found = harness.names_in(harness.state_of(node or self.node))
        lost, strange = self.acknowledged - found, found - self.sent
        if lost or strange:
            raise pc.ClusterError("acknowledged and lost: %s; never sent: %s" % (sorted(lost), sorted(strange)))


class LogGrower(threading.Thread):
    """Large commands that are logged and rejected, so that segments fill up and are left behind."""

    def __init__(self, nodes, pause=0.02):
        super().__init__(daemon=True)
        self.nodes, self.pause, self.ending = list(nodes), pause, threading.Event()

    def run(self):
        while not self.ending.is_set():
            for node in self.nodes:
                if node.alive() and Client(node).send(filler(400000), timeout=3) is not None:
                    break
            self.ending.wait(self.pause)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join(20)


def traced(node, number=0, action="kill"):
    """The next start of the server ends, or gets an error, at its `number`-th call that writes (0: at none)."""
    report = os.path.join(node.root, "calls")
    with contextlib.suppress(OSError):
        os.unlink(report)   # what an earlier run left must not be taken for this one's
    node.prefix = [TRACER, "--dir", node.dir, "--at", str(number), "--do", action, "--report", report, "--"]


def require_tracing(test):
    """Skips the test, aloud, where no process may trace another."""
    done = subprocess.run([TRACER, "--dir", "/nowhere", "--", "/bin/true"], capture_output=True, text=True)
    if done.returncode != 0:
        test.skipTest("SKIPPED: processes can't be traced on this machine: %s" % (done.stderr.strip() or done.returncode))


def untraced(node):
    node.prefix = []


class Calls:
    """The report of a traced run."""

    def __init__(self, node):
        self.names, self.hit = [], None
        with open(os.path.join(node.root, "calls"), encoding="utf-8") as f:
            for line in f:
                number, rest = line.rstrip("\n").split(" ", 1)
                if rest.endswith(" HIT"):
                    rest = rest[:-len(" HIT")]
                    self.hit = (int(number), rest)
                self.names.append(rest)

    def thinned(self):
        """Numbers of calls: all, but where one call repeats on one file (zeroes for a new segment, each piece pushed to
        the disk) only the first two, one in the middle, and the last two of the repetition."""
        calls = [name.replace("sync_file_range ", "pwrite64 ") for name in self.names]
        out, begin = [], 0
        while begin < len(calls):
            end = begin
            while end < len(calls) and calls[end] == calls[begin]:
                end += 1
            run = list(range(begin + 1, end + 1))
            out += run if len(run) <= 5 else run[:2] + [run[len(run) // 2]] + run[-2:]
            begin = end
        return out

    def distinct(self):
        """The first of each call on each kind of file."""
        first = {}
        for number, name in enumerate(self.names, 1):
            first.setdefault(kind_of(name), number)
        return sorted(first.values())

    def writes(self, numbers):
        """Those that can be cut short."""
        return [n for n in sorted(numbers) if self.names[n - 1].startswith(("pwrite64 ", "write "))]


def kind_of(name):
    """"pwrite64 /raft/log/log-7.seg" and -8 are the same kind of call."""
    return re.sub(r"\d{20}", "N", name)


def clone(source, target):
    """A stopped server's directory; preallocated zeroes cost no time."""
    shutil.rmtree(target, ignore_errors=True)
    os.makedirs(os.path.dirname(target), exist_ok=True)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def clone_into(source, target):
    """The same into a directory that is there and stays, a mount; durably."""
    for name in os.listdir(target):
        path = os.path.join(target, name)
        if name != "lost+found":
            shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)
    subprocess.run(["cp", "-a", source + "/.", target], check=True)
    subprocess.run(["sync", "-f", target], check=True)


@contextlib.contextmanager
def scratch():
    """A directory on a real file system, beside those of the clusters; what runs that were cut off left is removed."""
    base = os.path.join(os.path.dirname(os.path.dirname(harness.BIN)), "scratch")
    os.makedirs(base, exist_ok=True)
    for name in os.listdir(base):
        owner = re.fullmatch(r"crash-(\d+)-.*", name)
        if owner and not os.path.exists("/proc/" + owner.group(1)):
            shutil.rmtree(os.path.join(base, name), ignore_errors=True)
    path = tempfile.mkdtemp(prefix="crash-%d-" % os.getpid(), dir=base)
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


def missing_from(node, names):
    return set(names) - harness.names_in(harness.state_of(node))


def check_everywhere(nodes, acknowledged):
    """A member may be behind for a moment; what is lost never comes."""
    for node in nodes:
        pc.wait_for("%s has all that was acknowledged" % node.name, lambda n=node: not missing_from(n, acknowledged), 40,
                    interval=0.1)


class Rounds:
    """Numbers of rounds: `count` of them, or as many as fit in --minutes."""

    def __init__(self, count):
        self.count = count
        self.deadline = None if MINUTES is None else time.monotonic() + 60 * MINUTES

    def __iter__(self):
        number = 0
        while number < self.count if self.deadline is None else time.monotonic() < self.deadline:
            number += 1
            yield number


def main():
    global TRACER, MINUTES
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("--tracer", help="the program fault_tracer")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--minutes", type=float, default=None, help="go on for so long; default: short")
    parser.add_argument("--programs", nargs="+", help="what is needed, for ctest's listing; not used")
    args, rest = parser.parse_known_args()
    harness.BIN = os.path.abspath(args.bin)
    harness.SEED = args.seed if args.seed is not None else random.SystemRandom().randrange(1 << 32)
    random.seed(harness.SEED)
    TRACER, MINUTES = args.tracer and os.path.abspath(args.tracer), args.minutes
    print("seed %d" % harness.SEED, flush=True)
    names = [a for a in rest if a != "--"]
    if MINUTES is not None:
        loader = unittest.defaultTestLoader
        module = sys.modules["__main__"]
        MINUTES /= (loader.loadTestsFromNames(names, module) if names else
                    loader.loadTestsFromModule(module)).countTestCases()
    harness.run_tests(names, status_if_skipped=77)
