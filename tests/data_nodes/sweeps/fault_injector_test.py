# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The parts of the fault sweep that need no server: the injector fails exactly the chosen calls, and cases repeat."""
import os
import random
import subprocess
import sys
import tempfile
import unittest

import scenario
from scenario import harness

from fault_sweep import cases, injector
from fault_sweep.injector import Fault, Site, Watch

#: Writes to each file, and prints the outcomes.
WRITER = """
import errno, os, sys
for path in sys.argv[1:]:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    try:
        os.write(os.open(path, os.O_CREAT | os.O_WRONLY), b"x")
        print("ok")
    except OSError as error:
        print(errno.errorcode[error.errno])
"""
FILE = "node/data/db/rp/7/000000001-000000001.tsm"
SHAPE = "data/SHARD/N-N.tsm"


class InjectorTest(unittest.TestCase):
    def setUp(self):
        if reason := injector.why_unavailable():
            self.skipTest(reason)

    def outcomes(self, fault, *paths):
        with tempfile.TemporaryDirectory() as root, injector.Injector(os.path.join(root, "node")) as node:
            node.watches["db"] = Watch(fault)
            files = [os.path.join(os.path.realpath(root), path) for path in paths]
            return subprocess.run([*node.prefix, sys.executable, "-ISB", "-c", WRITER, *files], check=True,
                                  capture_output=True, text=True, timeout=30).stdout.split()

    def test_only_the_nth_call_fails(self):
        fault = Fault(Site("openat", SHAPE), 2, "EMFILE", "once")
        self.assertEqual(self.outcomes(fault, FILE, FILE, FILE), ["ok", "EMFILE", "ok"])

    def test_a_lasting_fault_on_a_descriptor(self):
        fault = Fault(Site("write", SHAPE), 2, "ENOSPC", "lasting")
        self.assertEqual(self.outcomes(fault, FILE, FILE, FILE), ["ok", "ENOSPC", "ENOSPC"])

    def test_other_nodes_directories_and_databases_are_spared(self):
        others = [FILE.replace("node", "node2"), FILE.replace("data", "hh"), FILE.replace("db", "db2")]
        fault = Fault(Site("openat", SHAPE), 1, "EIO", "lasting")
        self.assertEqual(self.outcomes(fault, *others, FILE), ["ok", "ok", "ok", "EIO"])


class CasesTest(unittest.TestCase):
    def test_each_turn_has_every_operation(self):
        plans = [cases.draw_plan(1, number, cases.INDEXES) for number in range(len(cases.REPLICAS))]
        self.assertEqual({plan.operation for plan in plans}, set(cases.REPLICAS))

    def test_a_case_is_found_by_its_name_and_prefers_the_ends(self):
        plan = cases.draw_plan(1, 0, cases.INDEXES)
        sites = {("source", Site("read", f"data/SHARD/{name}")): 1000 for name in range(1000)}
        drawn = cases.draw_cases(random.Random(1), plan, sites, 100)
        self.assertEqual([cases.parse(str(case)) for case in drawn], drawn)
        for nth in (1, 1000):
            self.assertGreater(sum(case.fault.nth == nth for case in drawn), 25)


if __name__ == "__main__":
    harness.run_tests(sys.argv[1:], scenario.SKIPPED)
