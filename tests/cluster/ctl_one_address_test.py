#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl on a host that reaches only one follower. Runs in network namespaces with no route out."""
import concurrent.futures
import os
import subprocess
import sys
import unittest

import harness
import access_kit as kit

sys.path.insert(0, os.path.join(harness.ROOT, "tests", "chaos"))

import network  # noqa: E402

TOOL_HOST = 3


class OneAddress(unittest.TestCase):
    def setUp(self):
        self.net = self.enterContext(network.Network(4))
        self.cluster = harness.Cluster(0)
        for at in range(3):
            host = self.net.address(at)
            node = self.cluster.add_node(f"meta{at}", http=f"{host}:8091", raft=f"{host}:8089",
                                         settings={**kit.SETTINGS, "allow-insecure": True})
            node.prefix = self.net.prefix(at)
        self.enterContext(kit.formed(self.cluster))
        self.leader = self.cluster.leader()
        self.follower = next(node for node in self.cluster.nodes if node is not self.leader)
        self.hidden = [at for at, node in enumerate(self.cluster.nodes) if node is not self.follower]

    def ctl(self, line):
        caller = ["-secret", kit.INTERNAL] if line.startswith("backup") else ["-user", "root", "-pwd", kit.PASSWORD]
        done = subprocess.run([*self.net.prefix(TOOL_HOST), os.path.join(harness.BIN, "influxd-ctl"), "-bind",
                               self.follower.http, *caller, *line.split()],
                              capture_output=True, text=True, timeout=90, check=False, env={"PATH": os.environ["PATH"]})
        # A cluster without data nodes may have a warning.
        self.assertIn(done.returncode, (0, 1) if line == "status" else (0,), done.stdout + done.stderr)
        return done.stdout

    def check_commands(self):
        lines = ["status", "show", "show-shards", "leases", "jobs", "usage", "placement", "truncate-shards",
                 "role create one", f"backup -strategy only-meta {self.cluster.root}/backup"]
        with concurrent.futures.ThreadPoolExecutor(len(lines)) as pool:
            status, *_ = pool.map(self.ctl, lines)
        self.assertIn(f"3 of 3 up; leader {self.leader.http}", status)
        self.assertIn(f"{self.net.address(TOOL_HOST)} via {self.follower.http.split(':')[0]}", self.ctl("events"))
        self.leader.kill()
        self.ctl("role create two")
        self.assertIn("two", self.ctl("role list"))

    def test_packets_to_the_others_are_dropped(self):
        for at in self.hidden:
            self.net.cut(TOOL_HOST, at)
        self.check_commands()

    def test_the_others_have_no_route(self):
        for at in self.hidden:
            network.run(*self.net.prefix(TOOL_HOST), "ip", "route", "add", "unreachable", self.net.address(at))
        self.check_commands()


if __name__ == "__main__":
    if why_not := network.enter():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    harness.main()
