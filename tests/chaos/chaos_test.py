#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three real servers, clients, and faults at random; then two judges who know nothing of each other.

  chaos_test.py --bin DIR [--runs N | --minutes N] [--seed N]

Run K of seed S is repeated by `--seed S+K --runs 1`. A run that did too little, or that a judge can't decide, has failed.
Each run has half of the kinds of faults. An even seed and the next one must reach every fault and every operation.
"""
import argparse
import collections
import os
import random
import subprocess
import sys
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster")]

import harness  # noqa: E402
import coverage_kit  # noqa: E402
import faults  # noqa: E402
import linearizability  # noqa: E402
import log_checker  # noqa: E402
import network  # noqa: E402
import process_cluster as pc  # noqa: E402
import registers  # noqa: E402
import wire  # noqa: E402

SIZE = 3
CLIENTS = 5
WATCHERS = 3
OPERATIONS = ["create", "update", "drop", "read", "poll"]
#: A run that acknowledged less than this proves nothing.
ANSWERS_MIN = 150
#: After the last fault each client must get something done within this.
RECOVERY_SECONDS = pc.Exactly(20)


class Server(pc.Node):
    """One server with its own network place and its own clock."""

    def __init__(self, bin_dir, root, at, net, ahead):
        address = net.address(at) if net else pc.LOOPBACK
        ports = (8091, 8089) if net else (pc.free_port(), pc.free_port())
        settings = dict(harness.QUICK, **{"snapshot-log-bytes": 1 << 30, "bootstrap-delay-elections": 5})
        if net:
            settings["allow-insecure"] = True
        super().__init__(bin_dir, root, "node%d" % (at + 1), *("%s:%d" % (address, p) for p in ports), settings=settings)
        self.prefix = net.prefix(at) if net else []
        self.clock = None
        if os.path.exists(faults.FAKETIME):
            self.clock = faults.Clock(os.path.join(self.root, "clock"), ahead)
            self.environment = self.clock.environment()

    def set_clock(self, ahead):
        self.clock.set(ahead)


class Run:
    def __init__(self, args, seed, net):
        self.args, self.seed, self.net = args, seed, net
        self.random = random.Random(seed)
        self.done = []
        self.counts = collections.Counter()

    def __call__(self):
        with harness.Cluster(size=0) as cluster:
            for at in range(SIZE):
                ahead = self.random.choice([0, -faults.DAY, faults.DAY])
                cluster.nodes.append(Server(harness.BIN, cluster.root, at, self.net, ahead))
            cluster.form()
            cluster.write_one(registers.DATABASE)
            begun = cluster.wait_equal()["applied"]
            values = registers.Values()
            clients = [registers.Client(cluster.nodes, values, self.random.random()) for _ in range(CLIENTS)]
            watchers = [registers.Watcher(cluster.nodes, self.random.random()) for _ in range(WATCHERS)]
            for one in clients + watchers:
                one.start()
            self.make_trouble(cluster, clients + watchers)
            self.check_recovery(clients)
            for one in clients + watchers:
                one.ending.set()
            for one in clients + watchers:
                one.join(registers.PATIENCE + 10)
                if one.failure or one.is_alive():
                    raise pc.ClusterError("a client failed: %r" % (one.failure or "it doesn't end"))
            return self.judge(cluster, begun, clients, watchers)

    def make_trouble(self, cluster, clients):
        every = faults.Faults(cluster, self.net, self.random)
        for name in faults.deal(self.seed, bool(self.net)):
            faults.last_for(self.random.uniform(0.2, 1), clients)
            mend = every.begin(name)
            faults.last_for(self.random.uniform(0.3, 2.5), clients)
            mend()
            self.done.append(name)

    def check_recovery(self, clients):
        """Whatever happened: it goes on by itself."""
        before = [sum(o.is_known for o in c.history) for c in clients]
        pc.wait_for("every client gets answers again", lambda: all(
            c.failure or sum(o.is_known for o in c.history) > b + 3 for c, b in zip(clients, before)), RECOVERY_SECONDS)
        # Faults may have left little time, and the disk may be slow.
        pc.wait_for("enough operations are answered to judge by", lambda: any(c.failure for c in clients) or
                    sum(o.is_known for c in clients for o in c.history) >= ANSWERS_MIN, 60)

    def judge(self, cluster, begun, clients, watchers):
        applied = cluster.wait_equal(30)["applied"]
        final = [registers.registers_of(harness.state_of(node)) for node in cluster.nodes]
        for node in cluster.nodes:
            node.stop()
        logs = [self.dump(node) for node in cluster.nodes]
        history = [o for c in clients for o in c.history]
        known = sum(o.is_known for o in history)
        if known < ANSWERS_MIN:
            raise pc.ClusterError("only %d operations were answered" % known)
        judge = log_checker.LogChecker(log_checker.merge_logs(logs, begun, applied), history)
        checked = judge.check(history, [w.seen for w in watchers], final)
        for key in registers.KEYS:
            if not linearizability.find_order(on_key(history, key), lambda o, now: apply_to_key(o, key, now), None):
                raise log_checker.Violation("no order of the operations on %s explains their answers" % key)
        self.counts.update(o.kind for o in history if o.result == "" or o.kind == "read" and o.is_known)
        self.counts.update(self.done, poll=sum(len(w.seen) for w in watchers))
        return {"operations": len(history), "answered": known, "unknown": len(history) - known,
                "polled": sum(len(w.seen) for w in watchers), "checked": checked}

    def dump(self, node):
        done = subprocess.run([os.path.join(harness.BIN, "almanac-log-dump"), node.dir], capture_output=True, text=True,
                              check=False)
        if done.returncode != 0:
            raise pc.ClusterError("almanac-log-dump %s: %s" % (node.dir, done.stderr.strip()))
        snapshot, entries = 0, {}
        for line in done.stdout.splitlines():
            words = line.split(" ")
            if words[0] == "snapshot":
                snapshot = int(words[1])
            else:
                entries[int(words[0])] = (int(words[1]), bytes.fromhex(words[2]))
        return snapshot, entries


def on_key(history, key):
    """What concerns one register; reads that were never answered say nothing."""
    return [o for o in history if o.key == key or o.kind == "read" and o.is_known]


def apply_to_key(operation, key, value):
    """The register after an operation, or None: -1 stands for a register that isn't there."""
    now = {} if value in (None, -1) else {key: value}
    if operation.kind == "read":
        return (value or -1) if operation.result.get(key) == now.get(key) else None
    result, after = registers.step(operation.kind, key, operation.value, now)
    if operation.is_known and operation.result != result:
        return None
    return after.get(key, -1)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", required=True)
    parser.add_argument("--programs", nargs="*", help="named so that whoever builds for tests knows")
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--minutes", type=float, help="instead of a number of runs")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(0, 10**9, 2))
    args = parser.parse_args()
    reason = network.enter()
    harness.BIN = os.path.abspath(args.bin)
    print("network: %s" % ("loopback, no partitions: " + reason if reason else "namespaces"))
    print("clocks: %s" % ("libfaketime" if os.path.exists(faults.FAKETIME) else "as they are: libfaketime is missing"))
    print("disks: %s" % ("slowed by strace" if faults.can_trace() else "as they are: strace is missing or may not attach"))
    totals, counts, began = collections.Counter(), collections.Counter(), time.monotonic()
    done = 0
    while done < args.runs if args.minutes is None else time.monotonic() - began < args.minutes * 60:
        harness.SEED = args.seed + done
        if reason:
            run = Run(args, harness.SEED, None)
            figures = run()
        else:
            with network.Network(SIZE) as net:
                run = Run(args, harness.SEED, net)
                figures = run()
        print("seed %d: %s; %s" % (harness.SEED, ", ".join(run.done), figures), flush=True)
        totals.update(figures)
        counts.update(run.counts)
        done += 1
    print("%d runs, 0 violations, 0 undecided: %s" % (done, dict(totals)))
    coverage_kit.report(counts, faults.names(not reason) + OPERATIONS, done >= 2 + args.seed % 2)


if __name__ == "__main__":
    main()
