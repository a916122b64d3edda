# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""`./dev test` in a small CMake project whose tests are shell scripts, and the factor for deadlines."""
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / folder) for folder in ("scripts/lib", "scripts/lib/full_tier")]

import full_run  # noqa: E402
import process_cluster as pc  # noqa: E402
import scheduler  # noqa: E402

#: The test NAME runs NAME.sh. Each build and each test appends its name to the file `events`.
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sample VERSION 1.2.0 LANGUAGES NONE)
enable_testing()
foreach(path bin/server tests/unit_test)
  get_filename_component(name ${path} NAME)
  add_custom_target(${name} COMMAND install -D ../../program ${path} COMMAND echo build-${name} >>../../events)
endforeach()
include(test_rows.cmake)
set(options TIMEOUT 60 MAY_SKIP ENVIRONMENT OWN=kept)
almanac_test_row(mission_M09 TIER quick ${options} COMMAND sh ${CMAKE_BINARY_DIR}/bin/server core)
almanac_test_row(unit_test TIER quick ${options} COMMAND ${CMAKE_BINARY_DIR}/tests/unit_test unit)
"""
FILES = {
    "CMakeLists.txt": PROJECT,
    "CMakePresets.json": json.dumps({"version": 6, "configurePresets": [
        {"name": "release", "generator": "Ninja", "binaryDir": "build/release"}]}),
    "program": "#!/bin/sh\ncd ../..\necho $1 >>events\n. ./$1.sh",
    "tests/durations.txt": "# A comment.\n12 other_test\n",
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
        shutil.copytree(ROOT / "scripts/lib/full_tier", self.root / "scripts/lib/full_tier")
        shutil.copy(ROOT / "cmake/test_rows.cmake", self.root)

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

    def register(self, *lines):
        self.write("CMakeLists.txt", PROJECT + "\n".join(lines))

    def passed(self, *words):
        return set(re.findall(r"Test +#\d+: (\S+) \.+ +Passed", self.finish(self.start(*words))))

    def test_the_core_runs_before_the_test_programs_are_built_and_its_failure_counts(self):
        self.write("core.sh", "exit 1")
        output = self.finish(self.start(), 8)
        self.assertRegex(output, r"\nFAILED \(1\): mission_M09\n50% tests passed, 1 tests failed out of 2\n$")
        self.assertNotRegex(output, "(?s)tests passed.*tests passed|Total Test time|The following|Failed\\)")
        self.assertEqual(self.read("events").split(), ["build-server", "core", "build-unit_test", "unit"])
        self.write("core.sh", "")
        self.assertRegex(self.finish(self.start()), "(?s)2/2 Test.*\n100% tests passed, 0 tests failed out of 2\n$")

    def test_a_slow_test_is_built_and_run_only_in_its_tier(self):
        self.write("CMakeLists.txt", PROJECT.replace("unit_test TIER quick", "unit_test TIER slow"))
        self.finish(self.start())
        self.assertEqual(self.read("events").split(), ["build-server", "core"])
        self.finish(self.start("--slow"))
        self.assertEqual(self.read("events").split()[2:], ["build-unit_test", "unit"])

    def test_the_declaration_selects_a_test_whatever_its_recorded_time(self):
        self.register(*(f"almanac_test_row({name} TIER {options} TIMEOUT 9 COMMAND true)" for name, options in (
            ("both", "slow real"), ("slowed", "real"), ("central", "ci"), ("large", "release"), ("largest", "all"),
            ("fuzz", "slow PRESETS asan"))))
        self.write("tests/durations.txt", "999 slowed\n1 large\n")
        self.assertRegex(self.finish(self.start("--slow")), r"1/1 Test .* both (?s:.*)test --real\n100%.*\n$")
        self.assertIn("needs ALMANAC_DATA_NODE", self.finish(self.start("--real"), 2))
        os.environ["ALMANAC_DATA_NODE"] = "influxd"
        self.assertEqual(self.passed("--real"), {"both", "slowed"})
        self.assertEqual(self.passed("--ci"), {"central"})

    def test_a_wrong_declaration_is_refused(self):
        self.write("other/CMakeLists.txt", "almanac_test_row(unit_test TIER slow TIMEOUT 9 COMMAND true)")
        for line, error in (("add_test(bare true)", "bare has no tier"),
                            ("add_subdirectory(other)", "several tests have the name unit_test"),
                            ("set_property(TEST unit_test PROPERTY LABELS unit)", "unit_test has no tier"),
                            ("almanac_test_row(a TIMEOUT 9 COMMAND true)", "a: TIER must be"),
                            ("almanac_test_row(a TIER quick long TIMEOUT 9 COMMAND true)", "a: TIER must be"),
                            ("almanac_test_row(a TIER quick PRESETS msan TIMEOUT 9 COMMAND true)", "a: PRESETS must"),
                            ("almanac_test_row(a TIER quick COMMAND true)", "a needs a TIMEOUT"),
                            ("almanac_test_row(a TIER release LABELS turn:4 TIMEOUT 9 COMMAND true)", "a: the turn"),
                            ("almanac_sample(typo TIER quick)", "A sample of typo must follow")):
            self.register(line)
            self.assertIn(error, self.finish(self.start(), 1))

    def test_a_sample_has_its_own_tier_arguments_and_time(self):
        self.register("almanac_test_row(seeds TIER all ${options} COMMAND ${CMAKE_BINARY_DIR}/tests/unit_test unit)",
                      "almanac_sample(seeds TIER slow ARGS few ENVIRONMENT MORE=added)",
                      "almanac_sample(seeds TIER release ARGS ${ALMANAC_SAMPLE_SEED})")
        self.write("unit.sh", "echo $2-$OWN-$MORE >>arguments")
        for word, name in (("--slow", "seeds.slow"), ("seeds.release", "seeds.release"), ("seeds", "seeds")):
            self.assertEqual(self.passed(word), {name})
        self.assertEqual(self.read("arguments").split(), ["few-kept-added", "10200-kept-", "-kept-"])
        self.assertEqual(list(scheduler.read_durations(self.root / "build/durations.txt")),
                         ["seeds.slow", "seeds.release", "seeds"])
        listed = subprocess.check_output(["scripts/test_plan", "list", "release", "build/listed"], cwd=self.root)
        self.assertEqual([test["name"] for test in json.loads(listed)][2:], ["seeds", "seeds.release"])

    def test_each_of_three_versions_has_another_turn_and_another_part_under_a_sanitizer(self):
        rows = [*(f"almanac_test_row(turn_{n} TIER release LABELS turn:{n} TIMEOUT 9 COMMAND true)" for n in (1, 2, 3)),
                "almanac_test_row(central TIER ci LABELS turn:1 TIMEOUT 9 COMMAND true)",
                "set(ALMANAC_TESTS ON)", "set(ALMANAC_SANITIZE address)", "almanac_sanitizer_sample(unit_test 3)"]
        seen = []
        for version in ("1.2.0", "1.3.0", "1.4.0"):
            self.write("CMakeLists.txt", PROJECT.replace("1.2.0", version) + "\n".join(rows))
            listed = json.loads(subprocess.check_output(["scripts/test_plan", "list", "release", "build/listed"],
                                                        cwd=self.root))
            kept = full_run.for_release({"release": listed})
            seen.append([*kept, kept["unit_test.release"]["properties"]["ENVIRONMENT"][-1]])
            self.assertEqual(len(listed), 7)
        self.assertEqual(seen, [["mission_M09", f"turn_{n + 1}", "central", "unit_test.release",
                                 f"GTEST_SHARD_INDEX={n}"] for n in range(3)])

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
        self.assertRegex(output, r"\nSkipped \(1\): mission_M09\nFAILED \(1\): unit_test\n50% tests passed, .*\n$")
        self.assertFalse((self.root / "build/durations.txt").exists())

    def test_the_cpu_time_of_a_killed_child_is_stored_and_used(self):
        self.write("unit.sh", "sh -c 'ulimit -t 1; while :; do :; done'; sleep 0.5")
        self.finish(self.start("unit"))
        subprocess.run([self.root / "scripts/test_plan", "durations"], check=True)
        stored = scheduler.read_durations(self.root / "tests/durations.txt")
        self.assertEqual(stored["other_test"], [12])
        seconds, cpu_seconds = stored["unit_test"]
        self.assertTrue(0.5 < cpu_seconds < seconds, stored)
        subprocess.run(["scripts/test_plan", "merge", "plan", "unit", "release"], cwd=self.root, check=True)
        test = {"name": "unit_test", "properties": {"LABELS": ["tier:quick"]}}
        scheduler.schedule([test], stored, False, scheduler.cores())
        self.assertIn(f"PROCESSORS [[{test['properties']['PROCESSORS']}]]", self.read("plan/CTestTestfile.cmake"))

    def test_a_test_that_declares_one_core_gets_it(self):
        self.write("CMakeLists.txt", PROJECT.replace("unit_test TIER", "unit_test PROCESSORS 1 TIER"))
        self.finish(self.start("mission", "unit"))
        plan = self.read("build/test/CTestTestfile.cmake")
        self.assertIn("[[unit_test]] PROPERTIES PROCESSORS [[80]]", plan)
        self.assertIn("[[mission_M09]] PROPERTIES PROCESSORS [[40]]", plan)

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
        for times, declared, together in (((), 0, 5), ((10,), 0, 5), ((10, 0), 0, 6), ((10, 5), 0, 4), ((10, 10), 0, 2),
                                          ((10, 80), 0, 1), ((), 1, 2), ((10, 0), 1, 2), ((10, 0), 2, 1)):
            test = {"name": "a_test", "properties": {"PROCESSORS": declared, "LABELS": ["tier:quick"]}}
            scheduler.schedule([test], {"a_test": times}, False, 2)
            fitting, left = divmod(scheduler.jobs(2), test["properties"]["PROCESSORS"])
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
