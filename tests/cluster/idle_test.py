#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster that nobody asks sleeps, and writes nothing. Wake-ups are counted instead of processor time, which is the
machine's as much as ours: `./dev bench idle` measures that."""
import collections
import glob
import re
import time
import unittest

import harness
import process_cluster as pc

#: Of three servers together, which have about 75, most of them for heartbeats. One for each tick of the raft threads, or of
#: the main threads, would add 50.
WAKEUPS_PER_SECOND_MAX = 115
#: Longer than the pause between two rounds of gossip, the rarest thing that servers do by themselves.
WINDOW_SECONDS = 6
#: Threads that have neither a connection nor a request, and so nothing to wake for.
ASLEEP = ("admin-0", "admin-client", "data-probe")


def field(path, key):
    with open(path, encoding="utf-8") as f:
        return re.search(r"^%s:\s+(\S+)$" % key, f.read(), re.M).group(1)


def sample(nodes):
    """The time, the wake-ups so far by the threads' names, and the bytes written so far."""
    wakeups = collections.Counter()
    for node in nodes:
        for thread in glob.glob("/proc/%d/task/*/status" % node.process.pid):
            wakeups[field(thread, "Name")] += int(field(thread, "voluntary_ctxt_switches"))
    written = sum(int(field("/proc/%d/io" % node.process.pid, "write_bytes")) for node in nodes)
    return time.monotonic(), wakeups, written


class Idle(unittest.TestCase):
    def test_servers_that_nobody_asks_sleep_and_write_nothing(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.admin = pc.LOOPBACK + ":0"
            cluster.form()
            cluster.write_one("last")
            cluster.check_whole(acknowledged=["last"])
            terms = [harness.raft_term(node) for node in cluster.nodes]
            samples = [sample(cluster.nodes)]
            self.assertLessEqual(set(ASLEEP), set(samples[0][1]), "threads have other names now")

            def has_been_quiet():
                samples.append(sample(cluster.nodes))
                old = [each for each in samples if samples[-1][0] - each[0] >= WINDOW_SECONDS]
                if not old:
                    return False
                seconds, wakeups, written = (now - then for now, then in zip(samples[-1], old[-1]))
                wake_often = sum(wakeups.values()) / seconds > WAKEUPS_PER_SECOND_MAX
                if written or wake_often or any(wakeups[name] for name in ASLEEP):   # wait_for shows the last of these
                    raise ValueError("in %.1f s: %d bytes written, wake-ups %s" % (seconds, written, dict(wakeups)))
                return True

            # What forming has set off takes a moment to end.
            pc.wait_for("the servers are quiet for %d s" % WINDOW_SECONDS, has_been_quiet, 40, interval=0.1)
            self.assertEqual([harness.raft_term(node) for node in cluster.nodes], terms, "somebody slept too long")


if __name__ == "__main__":
    harness.main()
