#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A failed test must reach ctest as a failure, whatever else the same run prints or skips."""
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SAMPLE = """
import sys, threading, unittest
sys.path[:0] = ["tests/crash", "tests/cluster"]
import {runner}

class Empty(unittest.TestCase):
    pass

class Sample(unittest.TestCase):
    def test_passes(self):
        pass

    def test_skips(self):
        self.skipTest("SKIPPED: deliberate")

    def test_fails(self):
        self.fail("deliberate")

    def test_fails_in_a_thread(self):
        thread = threading.Thread(target=self.fail)
        thread.start()
        thread.join()

{runner}.main()
"""


def status_of(runner, *cases):
    return subprocess.run([sys.executable, "-B", "-c", SAMPLE.format(runner=runner), "--bin", "unused", *cases],
                          cwd=ROOT, capture_output=True, timeout=30).returncode


class ExitStatusTest(unittest.TestCase):
    def test_runners(self):
        for runner, skipped in (("crash_kit", 77), ("harness", 0)):
            with self.subTest(runner):
                self.assertEqual(status_of(runner, "Sample.test_passes"), 0)
                self.assertEqual(status_of(runner, "Sample.test_passes", "Sample.test_skips"), skipped)
                self.assertEqual(status_of(runner, "Sample.test_skips", "Sample.test_fails"), 1)
                self.assertEqual(status_of(runner, "Sample.test_skips", "Sample.test_fails_in_a_thread"), 1)
                self.assertEqual(status_of(runner, "Empty"), 1)

    def test_no_test_property_overrides_the_exit_status(self):
        found = subprocess.run(["git", "grep", "-nE", "(SKIP|PASS)_REGULAR_EXPRESSION|WILL_FAIL", "--",
                                "*CMakeLists.txt", "*.cmake"], cwd=ROOT, capture_output=True, text=True, timeout=30)
        self.assertEqual((found.returncode, found.stdout, found.stderr), (1, "", ""))


if __name__ == "__main__":
    unittest.main()
