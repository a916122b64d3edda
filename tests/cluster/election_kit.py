# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Servers with a network namespace each, for tests of elections. No namespace has a route out."""
import os
import sys
import time
import unittest

import harness

sys.path.insert(0, os.path.join(harness.ROOT, "tests", "chaos"))

import faults  # noqa: E402, F401
import network  # noqa: E402


class Case(unittest.TestCase):
    def place(self, net=None, settings=None):
        """Returns one server, not yet started, for each place of `net`."""
        self.net = self.enterContext(net or network.Network(3))
        self.cluster = self.enterContext(harness.Cluster(0))
        for at in range(self.net.size):
            host = self.net.address(at)
            node = self.cluster.add_node(f"meta{at}", http=host + ":8091", raft=host + ":8089",
                                         settings={"allow-insecure": True, **(settings or {})})
            node.hostname, node.prefix = host, self.net.prefix(at)
        return self.cluster.nodes

    def ctl(self, *words):
        done = self.cluster.ctl(*words, bind=self.cluster.leader().http)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def term(self):
        return max(node.state()["raft_term"] for node in self.cluster.nodes if node.alive())

    def assert_stays(self, leader, seconds):
        term, end = self.term(), time.monotonic() + seconds
        while time.monotonic() < end:
            self.assertEqual((leader.status()["leader"], self.term()), (leader.raft, term))
            time.sleep(0.2)


def set_firewall(node, *rules):
    """Replaces the rules for the packets that arrive at `node`."""
    network.run(*node.prefix, "nft", "; ".join([
        "add table ip test", "flush table ip test", "add chain ip test input { type filter hook input priority 0; }",
        *("add rule ip test input " + rule for rule in rules)]))


def main():
    if why_not := network.enter():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    harness.main()
