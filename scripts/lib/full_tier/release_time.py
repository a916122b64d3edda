# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Computes how long the release check takes on two cores, by replaying its runs with the recorded durations."""
import copy
import dataclasses
import heapq
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import scheduler
import static_tests
from full_run import for_release
from scheduler import Durations, Test, labels_of

CORES = 2
LIMIT_SECONDS = 150 * 60
#: Builds have no record. This is an allowance for one with warm compiler caches, which configures, links and packs.
BUILD_SECONDS = 120
#: `./dev release` makes two static builds, and then the site and the packages.
STATIC_BUILDS = 3


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    seconds: float
    cpu_seconds: float


def _fits(test: Test, running: Sequence[Test]) -> bool:
    """A test with RUN_SERIAL has every slot, so it needs no rule."""
    locks = {lock for other in running for lock in other["properties"].get("RESOURCE_LOCK", ())}
    return (sum(each["properties"]["PROCESSORS"] for each in (test, *running)) <= scheduler.jobs(CORES)
            and locks.isdisjoint(test["properties"].get("RESOURCE_LOCK", ())))


def _speeds(running: Sequence[Test], needs: Mapping[str, scheduler.Need]) -> Iterator[tuple[str, float]]:
    """Tests slow down alike if they want more than the cores. A simulation gets only what the others leave."""
    free = float(CORES)
    for is_simulation in (False, True):
        names = [test["name"] for test in running if ("sim" in labels_of(test)) == is_simulation]
        wanted = sum(needs[name].busy_cores for name in names)
        yield from ((name, free / wanted if wanted > free else 1) for name in names)
        free = max(0, free - wanted)


def replay(name: str, tests: Sequence[Test], durations: Durations) -> Step:
    """One run of ctest. Whenever a test ends, it goes through the others by falling COST, and starts each that fits."""
    needs = {test["name"]: scheduler.need_of(test, durations) for test in tests}
    waiting = copy.deepcopy(list(tests))
    scheduler.schedule(waiting, durations, True, CORES)
    waiting.sort(key=lambda test: -test["properties"]["COST"])
    running: list[Test] = []
    left, now = {each: need.seconds for each, need in needs.items()}, 0.0
    while waiting or running:
        for test in list(waiting):
            if _fits(test, running):
                running.append(test)
                waiting.remove(test)
        speeds = dict(_speeds(running, needs))
        passed = min(left[each] / speed for each, speed in speeds.items() if speed)
        now += passed
        for each, speed in speeds.items():
            left[each] -= passed * speed
        running = [test for test in running if left[test["name"]] > 1e-6]
    return Step(f"{len(tests)} {name}", now, sum(need.seconds * need.busy_cores for need in needs.values()))


def _builds(name: str, count: int) -> Step:
    return Step(name, count * BUILD_SECONDS, count * BUILD_SECONDS * CORES)


def _in_turn(test: Test, turn: str) -> Test:
    """The test as a version with that turn registers it."""
    labels = labels_of(test)
    if any(label.startswith("turn:") for label in labels):
        labels = [label for label in labels if not label.startswith("tier:")]
        labels.append("tier:release" if turn in labels else "tier:all")
    return {**test, "properties": {**test["properties"], "LABELS": labels}}


def _paragraph(title: str, words: Sequence[str]) -> str:
    return f"{title}:\n" + textwrap.fill(" ".join(words) or "none", 120, initial_indent="  ", subsequent_indent="  ")


class Estimate:
    def __init__(self, registered: Mapping[str, Sequence[Test]], programs: Path, durations: Durations) -> None:
        """Takes each preset's tests of the full tier, and the folder of the release build's programs."""
        static = list(static_tests.tests(registered["release"], programs))
        static_steps = [_builds("./dev release", STATIC_BUILDS),
                        replay("tests with static programs", static, durations)]
        turns = {label for tests in registered.values() for test in tests for label in labels_of(test)
                 if label.startswith("turn:")}
        self.durations, self.tests = durations, {test["name"]: test for test in static}
        #: The steps of each turn, in the order of scripts/test_all.
        self.steps: dict[str, list[Step]] = {}
        for turn in sorted(turns) or ["turn:1"]:
            due = {preset: [_in_turn(test, turn) for test in tests] for preset, tests in registered.items()}
            tests = [{**test, "name": name} for name, test in for_release(due).items()]
            self.tests.update((test["name"], test) for test in tests)
            self.steps[turn] = [_builds(f"builds: {', '.join(registered)}", len(registered)),
                                replay("tests", tests, durations), *static_steps]
        self.seconds = max(sum(step.seconds for step in steps) for steps in self.steps.values())

    def _lacking(self, title: str, numbers: int) -> str:
        """Names the tests that have so many numbers in their record, unless they count as short."""
        needs = {name: scheduler.need_of(test, self.durations) for name, test in sorted(self.tests.items())
                 if len(scheduler.record_of(test, self.durations)) == numbers}
        named = [f"{name}={need.seconds:.0f}/{need.seconds * need.busy_cores:.0f}" for name, need in needs.items()
                 if numbers or "long" in labels_of(self.tests[name])]
        if short := len(needs) - len(named):
            named.append(f"and {short} tests of the quick and the slow tier, at {scheduler.SHORT_SECONDS} s each")
        return _paragraph(f"{title}, with the assumed seconds/CPU seconds", named)

    def _largest(self) -> str:
        tests = copy.deepcopy(list(self.tests.values()))
        scheduler.schedule(tests, self.durations, True, CORES)
        minutes = {test["name"]: scheduler.need_of(test, self.durations).seconds / 60
                   * test["properties"]["PROCESSORS"] / scheduler.jobs(CORES)
                   for test in tests if not any(label.startswith("turn:") for label in labels_of(test))}
        return _paragraph("The largest tests without a turn, with the minutes that each adds",
                          [f"{name}={minutes[name]:.1f}" for name in heapq.nlargest(20, minutes, minutes.__getitem__)])

    def __str__(self) -> str:
        lines = [self._lacking("No record", 0), self._lacking("No recorded CPU time", 1), self._largest(),
                 f"Also assumed: {BUILD_SECONDS} s for each build, and {scheduler.CONTAINERS_BUSY_CORES} cores for the "
                 "services in a test's containers."]
        for turn, steps in self.steps.items():
            total = Step("total", sum(step.seconds for step in steps), sum(step.cpu_seconds for step in steps))
            lines.append(f"\n{turn.replace(':', ' '):36}minutes  CPU seconds  load")
            lines += [f"{step.name:36}{step.seconds / 60:7.1f}{step.cpu_seconds:13.0f}"
                      f"{step.cpu_seconds / step.seconds / CORES:6.0%}" for step in (*steps, total)]
        return "\n".join([*lines, f"\nThe release check takes up to {self.seconds / 60:.0f} minutes on {CORES} cores. "
                                  f"The limit is {LIMIT_SECONDS // 60}."])
