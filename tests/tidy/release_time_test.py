# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The selection and the slots of the release check, and the replay that computes its time."""
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib/full_tier"))

import full_run  # noqa: E402
import release_time  # noqa: E402
import scheduler  # noqa: E402
from scheduler import Need  # noqa: E402


def row(name, labels="tier:release long", **properties):
    return {"name": name, "command": ["true"], "properties": {"LABELS": labels.split(), "TIMEOUT": 400, **properties}}


def replayed(count, record, labels="long", **properties):
    tests = [row(f"test_{number}", labels, **properties) for number in range(count)]
    return round(release_time.replay("", tests, {test["name"]: record for test in tests}).seconds)


class Selection(unittest.TestCase):
    def test_a_test_of_ci_is_omitted_only_if_it_runs_in_another_form(self):
        omitted = [row("fake_nodes_a", "tier:ci"), row("unit", "tier:quick"), row("sampled", "tier:slow"),
                   row("cluster", "tier:slow static"), row("real_nodes_c", "tier:all")]
        kept = [row("real_nodes_a"), row("fake_nodes_b"), row("real_nodes_b", "tier:quick tier:real"),
                row("fake_nodes_c", "tier:ci"), row("script", "tier:quick"), row("long", "tier:release static")]
        chosen = full_run.for_release({
            "release": omitted + kept, "tsan": [row("fake_nodes_a", "tier:ci")],
            "asan": [row("unit", "tier:quick static"), row("sampled", "tier:slow tier:all"), row("sampled.release")]})
        self.assertEqual(set(chosen), {*(test["name"] for test in kept), "tsan.fake_nodes_a", "asan.unit",
                                       "asan.sampled.release"})


class Replay(unittest.TestCase):
    def test_what_the_record_lacks_is_assumed(self):
        durations = {"whole": [90, 45], "bare": [50]}
        for test, need in ((row("whole"), Need(90, 0.5)), (row("static.whole"), Need(90, 0.5)),
                           (row("whole", "containers"), Need(90, 0.5 + scheduler.CONTAINERS_BUSY_CORES)),
                           (row("whole.release", "long sample"), Need(90, 0.5)),
                           (row("whole.release", "long sample one-in:3"), Need(30, 0.5)),
                           (row("bare", "folder:data_nodes/jobs"), Need(50, 0.2)),
                           (row("new", "long sim"), Need(100, 1)), (row("new", "unit"), Need(3, 1))):
            self.assertEqual(scheduler.need_of(test, durations), need, test)

    def test_the_slots_keep_the_load_within_the_cores(self):
        for percent in range(1, 200):
            test = row("a")
            scheduler.schedule([test], {"a": [100, percent]}, True, 2)
            together = scheduler.jobs(2) // test["properties"]["PROCESSORS"]
            self.assertLessEqual(together * percent, 180 if percent <= 90 else 200)
            self.assertLessEqual(together, 25)

    def test_slots_locks_and_cores_limit_a_run(self):
        self.assertEqual([replayed(25, [100, 1]), replayed(26, [100, 1]), replayed(4, [100, 100])], [100, 200, 200])
        self.assertEqual(replayed(3, [100, 1], RESOURCE_LOCK=["one"]), 300)
        self.assertEqual([replayed(4, [100, 1], PROCESSORS=count) for count in (1, 2)], [200, 400])
        self.assertEqual(replayed(1, [100, 400]), 200)

    def test_a_simulation_gets_what_the_others_leave(self):
        tests = [row("busy"), row("simulation", "sim")]
        self.assertEqual(release_time.replay("", tests, {"busy": [100, 150], "simulation": [100, 100]}).seconds, 150)

    def test_ctest_starts_tests_in_the_order_that_the_replay_assumes(self):
        """It passes over a test that lacks slots or a lock, and starts the next one that fits."""
        durations = {"serial": [1, 0], "both": [2, 0], "locked": [4, 0], "later": [3, 0], "wide": [9, 12],
                     "too_wide": [8, 12], "idle": [7, 0]}
        tests = [row("idle"), row("too_wide"), row("wide"), row("both", PROCESSORS=2), row("serial", RUN_SERIAL=True),
                 row("later", RESOURCE_LOCK=["one"]), row("locked", RESOURCE_LOCK=["one"])]
        self.assertEqual(release_time.replay("", tests, durations).seconds, 1 + 2 + 9 + 8)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with mock.patch.multiple(scheduler, read_durations=lambda _: durations, cores=lambda: 2,
                                 MEASURED=folder / "durations.txt"):
            scheduler.write_plan(folder, tests, True)
        output = subprocess.check_output(["ctest", "--test-dir", folder, f"-j{scheduler.jobs(2)}"], text=True)
        events = re.findall(r"(Start|Test) +#?\d+: (\w+)", output)
        self.assertEqual([" ".join(event) for event in events[:7]],
                         ["Start serial", "Test serial", "Start both", "Test both", "Start locked", "Start wide",
                          "Start idle"])

    def test_the_longest_turn_counts_and_a_test_without_a_record_is_named(self):
        def estimate(*tests):
            return release_time.Estimate({"release": tests}, Path("bin"), {"first": [1000, 1], "second": [2000, 1]})
        first, second = row("first", "tier:release turn:1", PROCESSORS=2), row("second", "tier:all turn:2")
        self.assertAlmostEqual(estimate(first, second).seconds - estimate(first).seconds, 1000)
        self.assertRegex(str(estimate(first, row("new"))), "No record.*\n  new=100/40 ")


if __name__ == "__main__":
    unittest.main()
