# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs scripts/test_all in a repository whose `./dev` starts ctest on one test with a scripted result."""
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts" / "lib"))

import full_run  # noqa: E402

DEV = """#!/bin/sh
[ "$1" = test ] || { echo "$ALMANAC_LINT_SLICE" >>ran; exit 77; }
export PART=${4#part:}
echo $PART >>ran
touch $PART.sh
exec ctest
"""
TESTS = """add_test(good_test true)
add_test(scripted_test sh $ENV{PART}.sh)
set_tests_properties(scripted_test PROPERTIES SKIP_RETURN_CODE 77)
"""
FIRST, SECOND = "tsan-processes", "tsan"


class FullRun(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "scripts/lib").mkdir(parents=True)
        for path in ("scripts/test_all", "scripts/lib/full_run.py"):
            shutil.copy(ROOT / path, self.root / path)
        (self.root / "dev").write_text(DEV)
        (self.root / "dev").chmod(0o755)
        (self.root / "CTestTestfile.cmake").write_text(TESTS)
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "first")

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=self.root,
                       env={"PATH": "/usr/bin:/bin"}, check=True, capture_output=True)

    def script(self, part, text):
        (self.root / f"{part}.sh").write_text(text)

    def run_all(self, *words):
        """Returns the exit status and the parts that ran."""
        (self.root / "ran").write_text("")
        command = [sys.executable, self.root / "scripts/test_all", *(words or ["--preset", "tsan"])]
        done = subprocess.run(["sh", "-c", 'export RUNNER=$$; exec "$@"', "sh", *command],
                              capture_output=True, text=True, timeout=60)
        self.output = done.stdout + done.stderr
        return done.returncode, (self.root / "ran").read_text().split()

    def test_only_a_part_without_failures_skips_and_reports_passes(self):
        self.assertEqual(self.run_all(SECOND), (0, [SECOND]))
        for script, row in (("exit 77", "SKIPPED .* scripted_test"), ("exit 1", "FAILED .* scripted_test"),
                            ("touch ${TSAN_OPTIONS##*log_path=}.1", "FAILED .* reports")):
            self.script(FIRST, script)
            self.assertEqual(self.run_all(), (1, [FIRST]))
            self.assertRegex(self.output, f"{FIRST} +{row}")
            self.assertIn(f"\n1 of {len(full_run.PARTS)} parts have passed", self.output)
        self.script(FIRST, "")
        self.assertEqual(self.run_all(), (0, [FIRST]))
        self.assertEqual(self.run_all("--status"), (1, []))
        self.assertEqual(self.run_all("lint-2"), (1, ["2/4"]))
        self.assertEqual(self.run_all("typo"), (2, []))

    def test_it_continues_after_a_kill_and_a_later_failure_replaces_a_pass(self):
        self.script(SECOND, "kill -9 $RUNNER")
        self.assertEqual(self.run_all(), (-9, [FIRST, SECOND]))
        self.script(SECOND, "")
        self.assertEqual(self.run_all(), (0, [SECOND]))
        self.script(FIRST, "exit 1")
        self.assertEqual(self.run_all(FIRST, SECOND), (1, [FIRST, SECOND]))

    def test_a_pass_holds_only_for_its_sources(self):
        self.assertEqual(self.run_all(FIRST), (0, [FIRST]))
        self.script(SECOND, "echo >>dev")
        self.assertEqual(self.run_all(), (1, [SECOND]))
        self.assertIn("is not recorded", self.output)
        self.assertEqual(self.run_all("--status", FIRST), (1, []))
        self.git("commit", "-am", "second")
        self.assertEqual(self.run_all("--status", FIRST), (1, []))
        self.assertRegex(self.output, f"{FIRST} +NOT RUN +passed on ")

    def test_every_new_test_has_a_part(self):
        for preset in ("release", "asan", "tsan"):
            self.assertTrue(full_run.part_of(preset, "new_test", {"long", "real-nodes", "sim"}))
        self.assertEqual(full_run.part_of("release", "real_nodes_disks_test", {"real-nodes"}), "real-disks")

    def test_a_run_without_tests_fails(self):
        self.assertEqual(full_run.judge_tests(0, "")[0], full_run.FAILED)


if __name__ == "__main__":
    unittest.main()
