# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The tests of `./dev test --all`, and the record of their results."""
import contextlib
import dataclasses
import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

PASSED, SKIPPED, FAILED, NOT_RUN = "passed", "SKIPPED", "FAILED", "NOT RUN"
PRESETS = ("release", "asan", "tsan")


def full_name(preset: str, name: str) -> str:
    return name if preset == "release" else f"{preset}.{name}"


def for_release(registered: Mapping[str, Sequence[dict[str, Any]]]) -> dict[str, dict[str, Any]]:
    """Takes the tests of each preset, and returns those of the release check by their full names."""
    kept = {full_name(preset, test["name"]): test for preset, tests in registered.items() for test in tests
            if "tier:all" not in test["properties"]["LABELS"]}

    def only_repeats_ci(name: str) -> bool:
        """CI runs the test, and the release check runs it on real nodes, with the static programs or under ASan."""
        labels = kept[name]["properties"]["LABELS"]
        others = {re.sub("^fake_nodes_", "real_nodes_", name), f"asan.{name}", f"asan.{name}.release"} - {name}
        return (name == kept[name]["name"] and not {"tier:quick", "tier:slow", "tier:ci"}.isdisjoint(labels)
                and ("static" in labels or not others.isdisjoint(kept)))
    return {name: test for name, test in kept.items() if not only_repeats_ci(name)}


def read_ctest_line(line: str) -> tuple[str, str, float]:
    """Returns a test's name, verdict and seconds. The name is empty if the line has no result."""
    found = re.match(r" *\d+/\d+ Test +#\d+: (\S+) [ .*]*(\w+).*?([\d.]+) sec$", line)
    if not found:
        return "", NOT_RUN, 0
    return found[1], {"Passed": PASSED, "Skipped": SKIPPED}.get(found[2], FAILED), float(found[3])


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    #: Its row of the table: its folder in the release build, and otherwise its preset or its own name.
    part: str
    is_for_release: bool
    inputs: set[str]
    key: str
    #: Either the build in which ctest runs it, or its shell command.
    preset: str = ""
    command: str = ""


def parts_of(tests: Sequence[Test]) -> list[str]:
    return list(dict.fromkeys(test.part for test in tests))


@dataclasses.dataclass(frozen=True)
class Result:
    verdict: str = NOT_RUN
    seconds: float = 0
    log: str = ""


class Record:
    """The latest result of each test with each key. The file has one line for each result, and only grows."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.results: dict[tuple[str, str], Result] = {}
        for line in path.read_text().splitlines() if path.exists() else ():
            with contextlib.suppress(json.JSONDecodeError):  # A crash can cut a line short.
                name, key, *result = json.loads(line)
                self.results[name, key] = Result(*result)

    def result(self, test: Test) -> Result:
        return self.results.get((test.name, test.key), Result())

    def save(self, test: Test, result: Result) -> None:
        self.results[test.name, test.key] = result
        with self.path.open("a") as file:
            file.write("\n" + json.dumps([test.name, test.key, *dataclasses.astuple(result)]))

    def unpassed(self, tests: Sequence[Test]) -> list[Test]:
        """The tests that have not run come first, so that a failing build cannot use up every attempt's time."""
        return sorted((test for test in tests if self.result(test).verdict != PASSED),
                      key=lambda test: self.result(test).verdict != NOT_RUN)

    def _row(self, tests: Sequence[Test]) -> str:
        worst = min(map(self.result, tests), key=lambda each: (FAILED, SKIPPED, NOT_RUN, PASSED).index(each.verdict))
        passed = len(tests) - len(self.unpassed(tests))
        minutes = sum(self.result(test).seconds for test in tests) / 60
        row = f"{tests[0].part:21}{worst.verdict:8}{f'{passed}/{len(tests)}':>8}{minutes:9.1f}"
        if worst.verdict == PASSED or worst.verdict == NOT_RUN and not passed:
            return row
        names = [test.name for test in tests if self.result(test).verdict == worst.verdict]
        more = f" and {len(names) - 3} more" if len(names) > 3 else ""
        return f"{row}  {', '.join(names[:3])}{more}" + (f"; see {worst.log}" if worst.log else "")

    def table(self, tests: Sequence[Test]) -> str:
        groups = [[test for test in tests if test.part == part] for part in parts_of(tests)]
        passed = sum(not self.unpassed(group) for group in groups)
        return "\n".join([f"{'part':21}{'result':8}  passed  minutes  details", *map(self._row, groups),
                          f"{passed} of {len(groups)} parts have passed"])
