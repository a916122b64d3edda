#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster that nobody asks sleeps, and writes nothing. Wake-ups are counted instead of processor time, which is the
machine's as much as ours: `./dev bench idle` measures that."""
import glob
import re
import time
import unittest

import harness
import process_cluster as pc

#: Of three servers together, which have about 75, most of them for heartbeats. One for each tick of the raft threads, or of
#: the main threads, would add 50.
WAKEUPS_PER_SECOND_MAX = 115
WINDOW_SECONDS = 3


def total(nodes, files, key):
    """The sum of the numbers behind `key` in the servers' `files` below /proc."""
    count = 0
    for node in nodes:
        paths = glob.glob("/proc/%d/%s" % (node.process.pid, files))
        if not paths:
            raise pc.ClusterError("%s has no %s in /proc" % (node.name, files))
        for path in paths:
            with open(path, encoding="utf-8") as f:
                count += int(re.search(r"^%s:\s+(\d+)$" % key, f.read(), re.M).group(1))
    return count


def sample(nodes):
    return time.monotonic(), total(nodes, "task/*/status", "voluntary_ctxt_switches"), total(nodes, "io", "write_bytes")


class Idle(unittest.TestCase):
    def test_servers_that_nobody_asks_sleep_and_write_nothing(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.admin = pc.LOOPBACK + ":0"
            cluster.form()
            cluster.write_one("last")
            cluster.check_whole(acknowledged=["last"])
            terms = [harness.raft_term(node) for node in cluster.nodes]
            samples = []

            def has_been_quiet():
                samples.append(sample(cluster.nodes))
                old = [each for each in samples if samples[-1][0] - each[0] >= WINDOW_SECONDS]
                if not old:
                    return False
                seconds, wakeups, written = (now - then for now, then in zip(samples[-1], old[-1]))
                if wakeups / seconds > WAKEUPS_PER_SECOND_MAX or written:   # wait_for shows the last of these
                    raise ValueError("%.0f wake-ups a second, %d bytes written" % (wakeups / seconds, written))
                return True

            # What forming has set off takes a moment to end.
            pc.wait_for("the servers are quiet for %d s" % WINDOW_SECONDS, has_been_quiet, 20, interval=0.1)
            self.assertEqual([harness.raft_term(node) for node in cluster.nodes], terms, "somebody slept too long")


if __name__ == "__main__":
    harness.main()
