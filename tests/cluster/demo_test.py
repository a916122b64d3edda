#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demonstration passes, and fails where a replica is held back: its checks can fail."""
import os
import subprocess
import sys
import unittest

import harness


def run_demo(*args, prefix=()):
    command = [*prefix, sys.executable, "-B", os.path.join(harness.ROOT, "scripts", "demo"), "--bin", harness.BIN, *args]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, env={**os.environ, "ALMANAC_DATA_NODE": ""})


class DemoTest(unittest.TestCase):
    def test_tells_a_short_story(self):
        done = run_demo()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        lines = done.stdout.splitlines()
        self.assertLessEqual(len(lines), 65, done.stdout)
        self.assertLessEqual(max(map(len, lines)), 100, done.stdout)
        self.assertRegex(done.stdout, r"(?s)(\n\d\. [^\n]+\n +Action: [^:]+Clients: [^:]+Checked: [^:]+?){8}\n\nAll checks passed")
        self.assertIn("What to try next", done.stdout)

    def test_prints_every_check_on_request(self):
        done = run_demo("--verbose")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("All checks passed", done.stdout)
        self.assertIn("same digest on all three", done.stdout)
        self.assertRegex(done.stdout, r"(?s)ok  influxd-ctl rebalance.*Job 1: .*; done.*ok  influxd-ctl heal.*Job 2: .*; done")
        self.assertIn("ok  each database is still together", done.stdout)
        self.assertIn("ok  that read has passed a gateway", done.stdout)
        self.assertRegex(done.stdout, r"Behind a gateway: \S+, \S+\n")
        self.assertNotIn("at random", done.stdout)
        self.assertRegex(done.stdout, r"(?s)DROP DATABASE metrics.*Restored 1 database.*ok  all \d+ acknowledged points")

    def test_runs_bare_nodes_where_the_host_refuses_gateways(self):
        # The kernel allows a process one seccomp listener. Under Yama, the outer helper needs root to serve descendants.
        as_root = [] if os.geteuid() == 0 else ["unshare", "-r"]
        done = run_demo("--verbose", prefix=[*as_root, os.path.join(harness.BIN, "influxd-gateway"), "rebind", "1=2"])
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(" ".join(done.stdout.split()), "run without gateways, because .* refuses a seccomp listener.* Use Linux")
        self.assertNotIn("Behind a gateway", done.stdout)

    def test_fails_with_one_replica_held_back(self):
        done = run_demo("--hold-back")
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"FAIL .*all replicas hold the same entries")
        self.assertNotIn("All checks passed", done.stdout)
        self.assertNotIn("Checked:", done.stdout)
        self.assertIn("ok  influxd-ctl add-meta", done.stdout)


if __name__ == "__main__":
    harness.main()
