# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The parts of `./dev test --all`, and the record of their results."""
import contextlib
import dataclasses
import json
import re
from collections.abc import Collection, Sequence
from pathlib import Path

from release_samples import WHOLE

PASSED, SKIPPED, FAILED, NOT_RUN = "passed", "SKIPPED", "FAILED", "NOT RUN"
LINT_SLICES = 4
PRESETS = ("release", "asan", "tsan")
#: The label that full_tests.py gives to a scenario on fakes if all of it also runs on real nodes.
REPEATED = "repeated"


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    #: The build whose tests it runs. Empty for a part with a command.
    preset: str = ""
    #: A regular expression that matches the start of its tests' names.
    names: str = ""
    #: It takes no test that has one of these labels.
    without: tuple[str, ...] = ()
    #: If set, it takes only tests with this label.
    label: str = ""
    #: A shell command, which counts as the part's only test.
    command: str = ""
    is_for_release: bool = True


#: The scenarios with real data nodes. Each subject is one part.
_SUBJECTS = {
    "backups": "backup|bucket|restore|rebuild",
    "disks": "disk|emptied|refill|struck|lost_shards|fault_sweep|hidden|index|power_cut",
    "jobs": "moves|job|no_loss|rebalance|planner|strays|outdated|stuck|transfers|delete|merge|unreachable",
    "answers": "answers|gateway|placement",
    "reboots": "reboot|maintenance|catching_up|return|continuous|former_holders|missed_writes",
    "status": "status|verification|busy_shards|ordinary_life|advice|unfit|nodes_doubts",
    "matrix": "matrix",
    "other": "",
}
#: A test belongs to the first part of its build that matches. The last part of each build takes the rest.
PARTS = [
    Part("whole-seeds", "release", r"\w+_seeds", label=WHOLE, is_for_release=False),
    Part("whole-matrices", "release", r"\w+_matrix", label=WHOLE, is_for_release=False),
    Part("every-release", "release", label=WHOLE, is_for_release=False),
    Part("seeds", "release", "(absence|cluster|job|raft)_seeds"),
    Part("sources", "release", label="tidy"),
    Part("fake-repeats", "release", label=REPEATED, is_for_release=False),
    Part("fake-matrix", "release", "fake_nodes_matrix"),
    Part("fake-only", "release", "fake_nodes_"),
    Part("released", "release", "compat_|cluster_upgrade_gate|real_nodes_(old_|upgrade)"),
    Part("short", "release", without=("long", "real-nodes")),
    Part("real-day", "release", "real_nodes_healthy_day"),
    *(Part(f"real-{subject}", "release", f"real_nodes_.*({names})") for subject, names in _SUBJECTS.items()),
    Part("chart-upgrades", "release", "chart_.*(upgrade|released|reference)"),
    Part("chart-routine", "release", "chart_(routine|losses)"),
    Part("chart-other", "release", "chart_|plain_manifests"),
    Part("hosts", "release", "production|rebuild|gateway_hosts"),
    Part("refusal", "release", "refusal_(cuts|faults)"),
    Part("ansible-used-hosts", "release", "ansible_used_hosts"),
    Part("first-week", "release", "first_week|host_outage|client_only"),
    Part("ansible", "release", "ansible|collection"),
    Part("packages", "release", "image|systemd|deploy|compose|fetch_content"),
    Part("long", "release"),
    Part("asan", "asan", without=("sim",)),
    Part("asan-simulations", "asan"),
    Part("tsan-processes", "tsan", "fake_nodes_|gateway_"),
    Part("tsan", "tsan"),
    Part("static", command=': "${ALMANAC_DATA_NODE:?}" "${ALMANAC_PACKAGES:?}" && ./dev setup test-all && '
                           "./dev build release && scripts/build_released $DEV_RELEASES && "
                           "./dev release && tests/static/run"),
    Part("includes", command="./dev setup lint && scripts/lint_includes", is_for_release=False),
    *(Part(f"lint-{number}", command=f"ALMANAC_LINT_SLICE={number}/{LINT_SLICES} ./dev lint --analyzer",
           is_for_release=False) for number in range(1, LINT_SLICES + 1)),
]


def part_of(preset: str, test: str, labels: Collection[str]) -> Part:
    return next(part for part in PARTS if part.preset == preset and re.match(part.names, test)
                and part.label in ("", *labels) and not any(label in labels for label in part.without))


def read_ctest_line(line: str) -> tuple[str, str, float]:
    """Returns a test's name, verdict and seconds. The name is empty if the line has no result."""
    found = re.match(r" *\d+/\d+ Test +#\d+: (\S+) [ .*]*(\w+).*?([\d.]+) sec$", line)
    if not found:
        return "", NOT_RUN, 0
    return found[1], {"Passed": PASSED, "Skipped": SKIPPED}.get(found[2], FAILED), float(found[3])


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    part: Part
    inputs: set[str]
    key: str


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
        row = f"{tests[0].part.name:20}{worst.verdict:8}{f'{passed}/{len(tests)}':>8}{minutes:9.1f}"
        if worst.verdict == PASSED or worst.verdict == NOT_RUN and not passed:
            return row
        names = [test.name for test in tests if self.result(test).verdict == worst.verdict]
        more = f" and {len(names) - 3} more" if len(names) > 3 else ""
        return f"{row}  {', '.join(names[:3])}{more}" + (f"; see {worst.log}" if worst.log else "")

    def table(self, parts: Sequence[Part], tests: Sequence[Test]) -> str:
        groups = [group for part in parts if (group := [test for test in tests if test.part == part])]
        passed = sum(not self.unpassed(group) for group in groups)
        return "\n".join([f"{'part':20}{'result':8}  passed  minutes  details", *map(self._row, groups),
                          f"{passed} of {len(groups)} parts have passed"])
