# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""`./dev test` in a small CMake project whose tests are shell scripts, and the factor for deadlines."""
import itertools
import json
import os
import runpy
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts" / "lib"))

import process_cluster as pc  # noqa: E402

PLAN = runpy.run_path(str(ROOT / "scripts/test_plan"))
#: The test NAME runs NAME.sh. Each build and each test appends its name to the file `events`.
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sample VERSION 1.2.0 LANGUAGES NONE)
enable_testing()
foreach(path bin/server tests/unit_test)
  get_filename_component(name ${path} NAME)
  add_custom_target(${name} COMMAND install -D ../../program ${path} COMMAND echo build-${name} >>../../events)
endforeach()
add_test(mission_M09 sh ${CMAKE_BINARY_DIR}/bin/server core)
add_test(unit_test ${CMAKE_BINARY_DIR}/tests/unit_test unit)
set_tests_properties(mission_M09 unit_test PROPERTIES
                     WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} TIMEOUT 60 SKIP_RETURN_CODE 77 ENVIRONMENT OWN=kept)
foreach(name real_nodes_short_test real_nodes_long_test real_nodes_old_tools_test %s)
  add_test(${name} true)
  set_tests_properties(${name} PROPERTIES LABELS long)
endforeach()
"""
FILES = {
    "CMakeLists.txt": PROJECT % " ".join(PLAN["SAMPLES"]),
    "CMakePresets.json": json.dumps({"version": 6, "configurePresets": [
        {"name": "release", "generator": "Ninja", "binaryDir": "build/release"}]}),
    "program": "#!/bin/sh\necho $1 >>events\n. ./$1.sh",
    "tests/durations.txt": "# A comment.\n12 other_test\n",
    "tests/slow_tests.txt": "# A comment.\n",
    **dict.fromkeys(("scripts/setup", "scripts/test_all", "core.sh", "unit.sh", "events"), ""),
}


class Runs(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, clear=True, DEV_TEST_LOCK=f"{self.root}/lock",
                                          PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}"))
        for path, text in FILES.items():
            self.write(path, text)
        for path in ("dev", "scripts/test_plan", "scripts/time_test"):
            shutil.copy(ROOT / path, self.root / path)
        (self.root / "scripts/lib").symlink_to(ROOT / "scripts/lib")

    def write(self, path, text):
        (self.root / path).parent.mkdir(exist_ok=True)
        (self.root / path).write_text(text)
        (self.root / path).chmod(0o755)

    def read(self, path):
        return (self.root / path).read_text()

    def start(self, *words):
        return subprocess.Popen([self.root / "dev", "test", *words], text=True, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    def finish(self, process, status=0):
        output = process.communicate(timeout=pc.patiently(60))[0]
        self.assertEqual(process.returncode, status, output)
        return output

    def test_the_core_runs_before_the_test_programs_are_built_and_its_failure_counts(self):
        self.write("core.sh", "exit 1")
        self.assertRegex(self.finish(self.start(), 8), "\n50% tests passed, 1 tests failed out of 2\n$")
        self.assertEqual(self.read("events").split(), ["build-server", "core", "build-unit_test", "unit"])
        self.write("core.sh", "")
        self.assertRegex(self.finish(self.start()), "(?s)2/2 Test.*\n100% tests passed, 0 tests failed out of 2\n$")

    def test_a_slow_test_is_built_and_run_only_in_its_tier(self):
        self.write("tests/slow_tests.txt", "unit_*")
        self.finish(self.start())
        self.assertEqual(self.read("events").split(), ["build-server", "core"])
        self.finish(self.start("--slow"))
        self.assertEqual(self.read("events").split()[2:], ["build-unit_test", "unit"])
        for pattern, error in (("typo", "no test matches typo"), ("*_M09", "takes a core requirement")):
            self.write("tests/slow_tests.txt", pattern)
            self.assertIn(error, self.finish(self.start(), 1))

    def test_the_short_real_scenarios_run_or_are_named_as_skipped(self):
        self.assertRegex(self.finish(self.start()), "Skipped: .* real data nodes.*\n.*dev test --real\n100%.*\n$")
        self.assertIn("needs ALMANAC_DATA_NODE", self.finish(self.start("--real"), 2))
        os.environ["ALMANAC_DATA_NODE"] = "influxd"
        self.write("tests/durations.txt",
                   "60 real_nodes_short_test\n61 real_nodes_long_test\n9 real_nodes_old_tools_test\n9 unit_test\n")
        output = self.finish(self.start("--real"))
        self.assertRegex(output, "1/1 Test .* real_nodes_short_test")
        self.assertNotIn("Skipped", output)

    def test_a_sample_depends_on_the_version_and_has_its_own_time(self):
        self.finish(self.start("cluster_seeds_test.sample"))
        self.assertIn("[[--from]] [[601]] [[--first]] [[200]]", self.read("build/test/CTestTestfile.cmake"))
        self.finish(self.start("cluster_seeds_test"))
        self.assertNotIn("--first", self.read("build/test/CTestTestfile.cmake"))
        self.assertEqual(list(PLAN["read_durations"](self.root / "build/durations.txt")),
                         ["cluster_seeds_test.sample", "cluster_seeds_test"])

    def test_a_failed_build_or_an_empty_selection_fails(self):
        self.assertIn("no test matches", self.finish(self.start("typo"), 1))
        self.write("core.sh", "rm program")
        self.assertIn("build stopped", self.finish(self.start(), 1))

    def test_a_skip_and_a_signal_reach_ctest_and_are_not_recorded(self):
        self.write("core.sh", "exit 77")
        self.write("unit.sh", "kill -PIPE $$")
        output = self.finish(self.start("mission", "unit"), 8)
        self.assertRegex(output, "mission_M09 .*Skipped")
        self.assertRegex(output, "unit_test .*SIGPIPE")
        self.assertFalse((self.root / "build/durations.txt").exists())

    def test_the_cpu_time_of_a_killed_child_is_stored_and_used(self):
        self.write("unit.sh", "sh -c 'ulimit -t 1; while :; do :; done'; sleep 0.5")
        self.finish(self.start("unit"))
        subprocess.run([self.root / "scripts/test_plan", "durations"], check=True)
        stored = PLAN["read_durations"](self.root / "tests/durations.txt")
        self.assertEqual(stored["other_test"], [12])
        seconds, cpu_seconds = stored["unit_test"]
        self.assertTrue(0.5 < cpu_seconds < seconds, stored)
        subprocess.run(["scripts/test_plan", "merge", "plan", "unit", "release"], cwd=self.root, check=True)
        slots = PLAN["slots_for"](cpu_seconds / seconds)
        self.assertIn(f"PROCESSORS [[{slots}]]", self.read("plan/CTestTestfile.cmake"))

    def test_a_test_that_declares_one_core_gets_it(self):
        declaration = "set_tests_properties(unit_test PROPERTIES PROCESSORS 1)"
        self.write("CMakeLists.txt", FILES["CMakeLists.txt"] + declaration)
        self.finish(self.start("mission", "unit"))
        plan = self.read("build/test/CTestTestfile.cmake")
        self.assertIn("[[unit_test]] PROPERTIES PROCESSORS [[16]]", plan)
        self.assertIn("[[mission_M09]] PROPERTIES PROCESSORS [[8]]", plan)

    def test_a_second_run_waits_unless_a_test_has_started_it(self):
        self.write("core.sh", "while [ -f hold ]; do sleep 0.1; done; ./dev test --all; echo end >>events")
        self.write("scripts/test_all", "#!/bin/sh\necho $1 >>events")
        self.write("hold", "")
        first = self.start("mission")
        pc.wait_for("the first run's test", lambda: "core" in self.read("events"), 60)
        second = self.start("--release")
        self.assertIn("waiting for the test run", second.stdout.readline())
        self.finish(self.start("--status", "--all"))
        (self.root / "hold").unlink()
        self.finish(first)
        self.finish(second)
        self.assertEqual(self.read("events").split()[1:], ["core", "--status", "--all", "end", "--record", "--release"])

    def test_a_process_that_is_left_behind_does_not_keep_the_lock(self):
        self.write("scripts/test_all", "#!/bin/sh\nsleep 300 >/dev/null 2>&1 &\necho $!")
        self.addCleanup(os.kill, int(self.finish(self.start("--all"))), signal.SIGKILL)
        self.assertEqual(subprocess.call(["flock", "--nonblock", self.root / "lock", "true"]), 0)

    def test_the_factor_reaches_the_timeout_and_the_test(self):
        self.write("unit.sh", f"cd {ROOT}/scripts/lib; [ $OWN = kept ] && "
                              "python3 -Bc 'import process_cluster as pc; assert pc.patiently(10) == 35'")
        os.environ["ALMANAC_PATIENCE"] = "3.5"
        self.finish(self.start("unit"))
        self.assertIn("TIMEOUT [[210.0]]", self.read("build/test/CTestTestfile.cmake"))
        os.environ["ALMANAC_PATIENCE"] = "0"
        self.assertIn("at least 1", self.finish(self.start("unit"), 1))


class Rules(unittest.TestCase):
    def test_how_many_tests_share_two_cores(self):
        self.enterContext(mock.patch("os.sched_getaffinity", return_value={0, 1}))
        for times, declared, together in (((), 0, 5), ((10,), 0, 5), ((10, 0), 0, 6), ((10, 5), 0, 4), ((10, 10), 0, 2),
                                          ((10, 80), 0, 1), ((), 1, 2), ((10, 0), 1, 2), ((10, 0), 2, 1)):
            test = {"name": "a_test", "properties": {"PROCESSORS": declared}}
            PLAN["schedule"](test, False, *times)
            fitting, left = divmod(PLAN["jobs"](), test["properties"]["PROCESSORS"])
            self.assertEqual(fitting, together, (times, declared))
            self.assertGreater(left, 0, "no slot is left for a simulation")

    def test_the_factor_does_not_scale_a_promised_time(self):
        self.enterContext(mock.patch.object(pc, "PATIENCE", 3))
        for seconds, waited in ((10, 30), (pc.Exactly(10), 10), (pc.patiently(10), 30)):
            clock = itertools.count()
            with mock.patch("time.monotonic", clock.__next__), self.assertRaisesRegex(pc.ClusterError, f" {waited} s"):
                pc.wait_for("nothing", lambda: False, seconds, 0)
            self.assertEqual(next(clock), waited + 1)


if __name__ == "__main__":
    unittest.main()
