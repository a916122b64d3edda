# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the cluster tests share: clusters that say what happened when a test fails, writers that know what was
acknowledged, and what must be true of the state afterwards.

A test file ends with `harness.main()`: --bin DIR names the programs, --seed N repeats a run, the rest is unittest's.
"""
import argparse
import contextlib
import http.client
import http.server
import json
import os
import random
import re
import sys
import threading
import time
import unittest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, folder) for folder in ("scripts/lib", "scripts/lib/nodes", "tests/conformance/bin")]

import process_cluster as pc  # noqa: E402
import wire  # noqa: E402

#: Quick elections where a test waits for many of them. The rest runs with the defaults.
QUICK = {"election-timeout": "300ms", "heartbeat-timeout": "300ms", "leader-lease-timeout": "150ms"}

BIN = None
SEED = None


class Cluster(pc.Cluster):
    """A cluster that prints the logs' ends when its test fails."""

    def __init__(self, size=3, settings=None):
        super().__init__(BIN, size=size, settings=settings)

    def __exit__(self, kind, *rest):
        if kind is not None:
            for node in self.nodes:
                print("--- %s, http %s, raft %s, %s\n%s" % (
                    node.name, node.http, node.raft,
                    "running" if node.alive() else "ended with %s" % (node.process and node.process.returncode),
                    node.tail(3000)), file=sys.stderr)
            print("--- kept in %s, seed %s" % (self.root, SEED), file=sys.stderr)
        super().__exit__(kind, *rest)

    def start_all(self):
        for node in self.nodes:
            node.start(wait=False)
        for node in self.nodes:
            node.wait_up()
        return self

    def add_node(self, name, **kwargs):
        """One more server, not started and not joined; stopped with the others."""
        node = pc.Node(BIN, self.root, name, **kwargs)
        self.nodes.append(node)
        return node

    def check_whole(self, among=None, acknowledged=()):
        """One leader, equal digests, nothing acknowledged lost; returns the state."""
        nodes = among or self.nodes
        for node in nodes:
            if not node.alive():
                raise pc.ClusterError("%s is not running: %s" % (node.name, node.tail()))
        self.leader(among=nodes, seconds=20)
        self.wait_equal(30, among=nodes)
        state = state_of(nodes[0])
        lost = set(acknowledged) - names_in(state)
        if lost:
            raise pc.ClusterError("%d acknowledged writes are lost: %s" % (len(lost), sorted(lost)[:10]))
        return state

    def write_one(self, name, among=None):
        pc.Writer(among or [n for n in self.nodes if n.alive()]).write(create(name))


def state_of(node, timeout=15):
    status, headers, body = pc.request(node.http, "GET", "/?index=0", headers=node.headers, timeout=timeout)
    if status != 200:
        raise pc.ClusterError("GET /?index=0 of %s answered %d %r" % (node.name, status, body[:200]))
    return wire.decode_state(body)


def names_in(state):
    return {d["Name"] for d in state["Databases"]} | {u["Name"] for u in state["Users"]}


def create(name):
    """The command that creates the database, or the user if it starts with u, of that name."""
    if name.startswith("u"):
        return wire.encode_command(wire.command("CreateUser", Name=name, Hash="h", Admin=False))
    return wire.encode_command(wire.command("CreateDatabase", Name=name))


class SteadyWriter(threading.Thread):
    """Creates databases and users with names that nobody else uses, one after the other, until it is told to end.

    A name whose outcome is unknown is never tried again: whatever is in `acknowledged` was answered once, without an error.
    """

    def __init__(self, nodes, label):
        super().__init__(daemon=True)
        self.nodes, self.label = list(nodes), label
        self.acknowledged = []
        self.indexes = []
        self.refused = []
        self.worst_gap = 0.0
        self.ending = threading.Event()
        self.connection = None
        self.at = 0

    def run(self):
        last = time.monotonic()
        number = 0
        while not self.ending.is_set():
            number += 1
            name = "%s-%s-%d" % ("u" if number % 4 == 0 else "d", self.label, number)
            if self.attempt(name):
                now = time.monotonic()
                self.worst_gap, last = max(self.worst_gap, now - last), now
        self.worst_gap = max(self.worst_gap, time.monotonic() - last)

    def attempt(self, name):
        node = self.nodes[self.at % len(self.nodes)]
        try:
            if self.connection is None:
                self.connection = pc.connect(node.http, 15)
            headers = {"Content-Type": "application/octet-stream", **node.headers}
            self.connection.request("POST", "/execute", create(name), headers)
            response = self.connection.getresponse()
            body = response.read()
        except (OSError, http.client.HTTPException):
            self.go_elsewhere()
            return False
        if response.status == 200:
            answer = wire.decode_response(body)
            if "Error" not in answer:   # OK is false in every answer, as recorded
                self.acknowledged.append(name)
                self.indexes.append(answer["Index"])
            else:
                self.refused.append((name, answer))
            return True
        self.go_elsewhere(response.headers.get("Location", "") if response.status == 307 else "")
        return False

    def go_elsewhere(self, location=""):
        if self.connection is not None:
            self.connection.close()
            self.connection = None
        named = [i for i, n in enumerate(self.nodes) if "//" + n.http + "/" in location]
        if named:
            self.at = named[0]
        else:
            self.at += 1
            time.sleep(0.005)


class Writers:
    """Some steady writers at once; a context manager."""

    def __init__(self, nodes, count=3, prefix="w"):
        self.all = [SteadyWriter(nodes, "%s%d" % (prefix, i)) for i in range(count)]

    def __enter__(self):
        for writer in self.all:
            writer.start()
        return self

    def __exit__(self, *_):
        self.end()

    def end(self):
        for writer in self.all:
            writer.ending.set()
        for writer in self.all:
            writer.join(30)
            if writer.connection is not None:
                writer.connection.close()

    def count(self):
        return sum(len(w.acknowledged) for w in self.all)

    def wait_progress(self, more=5, seconds=20):
        """Until each writer has `more` acknowledged writes than now."""
        before = [len(w.acknowledged) for w in self.all]
        pc.wait_for("every writer goes on", lambda: all(len(w.acknowledged) >= b + more
                                                        for w, b in zip(self.all, before)), seconds)

    def acknowledged(self):
        """All names; a ClusterError where an answer contradicts another: an index given twice, or a new name refused."""
        indexes = [i for w in self.all for i in w.indexes]
        if len(indexes) != len(set(indexes)):
            raise pc.ClusterError("two commands were acknowledged with one index")
        refused = [r for w in self.all for r in w.refused]
        if refused:
            raise pc.ClusterError("names that nobody else uses were refused: %s" % refused[:3])
        return [n for w in self.all for n in w.acknowledged]

    def worst_gap(self):
        return max(w.worst_gap for w in self.all)


class SlowestSync:
    """How long the disk under `directory` made a small fdatasync wait at worst while this was open."""

    def __init__(self, directory):
        self.path = os.path.join(directory, "slowest-sync")
        self.seconds = 0.0
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self.measure, daemon=True)

    def measure(self):
        with open(self.path, "wb") as file:
            file.write(bytes(4096))
            while not self.ending.wait(0.02):
                begun = time.monotonic()
                os.pwrite(file.fileno(), os.urandom(272), 0)
                os.fdatasync(file.fileno())
                self.seconds = max(self.seconds, time.monotonic() - begun)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.thread.join()


class Answering(http.server.BaseHTTPRequestHandler):
    """What servers that tests play have in common."""

    def answer(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serving(handler, address=(pc.LOOPBACK, 0)):
    """Plays a server. Yields its host:port."""
    server = http.server.ThreadingHTTPServer(address, handler)
    server.address = "%s:%d" % server.server_address
    thread = threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True)
    thread.start()
    try:
        yield server.address
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


@contextlib.contextmanager
def fake_node(raft_address):
    """A server whose /status is a meta node's, and which accepts to be enlisted, but at whose raft address nobody
    talks. Yields its HTTP address."""
    class Handler(Answering):
        def end_headers(self):
            self.send_header("Almanac-Feature-Level", "1000")   # never too old to join
            super().end_headers()

        def do_GET(self):
            self.answer(200, json.dumps({"nodeType": "meta", "leader": "", "peers": None, "raftAddr": raft_address,
                                         "httpAddr": self.server.address}).encode())

        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.answer(204)

    with serving(Handler) as address:
        yield address


def wait_members(nodes, count, seconds=20):
    """Until each of the nodes names `count` peers."""
    for node in nodes:
        pc.wait_for("%s knows %d peers" % (node.name, count),
                    lambda n=node: len(n.status()["peers"] or []) == count, seconds)


def pings(node):
    """How often the node was asked GET /ping."""
    text = pc.request(node.http, "GET", "/metrics", headers=node.headers)[2].decode()
    return sum(int(n) for n in re.findall(r'requests_total\{.*route="/ping".*\} (\d+)', text))


def raft_term(node):
    """The engine's newest term, from the log: the state's own term only moves with commands."""
    with open(node.log, encoding="utf-8", errors="replace") as f:
        terms = [int(t) for t in re.findall(r"Raft state.*?\bterm=\"?(\d+)", f.read())]
    return terms[-1] if terms else 0


def run_tests(arguments, status_if_skipped=0):
    """Runs unittest and exits. A failure outranks a skip. An exception that ends a thread, or a run without any
    test, is a failure too."""
    dead_threads = []

    def record(event):
        dead_threads.append(event.exc_value)
        threading.__excepthook__(event)
    threading.excepthook = record
    result = unittest.main(module="__main__", argv=[sys.argv[0], "-v", *arguments], exit=False).result
    if dead_threads:
        sys.exit("FAILED: exceptions ended background threads: %r" % dead_threads)
    if not result.wasSuccessful():
        sys.exit(1)
    if not result.testsRun and not result.skipped:
        sys.exit("FAILED: no test ran")
    sys.exit(status_if_skipped if result.skipped else 0)


def main():
    global BIN, SEED
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--programs", nargs="+", help="what they are again, for ctest's listing; not used")
    args, rest = parser.parse_known_args()
    BIN = os.path.abspath(args.bin)
    SEED = args.seed if args.seed is not None else random.SystemRandom().randrange(1 << 32)
    random.seed(SEED)
    print("seed %d" % SEED, flush=True)
    run_tests(rest)
