# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The parts of `./dev test --all`, and the record of their results."""
import dataclasses
import json
import re
import time
from collections.abc import Callable, Collection, Sequence
from pathlib import Path

PASSED, SKIPPED, FAILED, NOT_RUN = "passed", "SKIPPED", "FAILED", "NOT RUN"
LINT_SLICES = 4


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    #: The build whose tests it runs. Empty for a slice of the linters.
    preset: str = ""
    #: A regular expression that matches the start of its tests' names.
    names: str = ""
    #: It takes no test that has one of these labels.
    without: tuple[str, ...] = ()


#: The scenarios with data nodes. Each subject is one part on fakes, and one on real nodes.
_SUBJECTS = {
    "backups": "backup|bucket|restore|rebuild",
    "disks": "disk|emptied|refill|struck|lost_shards|fault_sweep|hidden|index",
    "jobs": "moves|job|no_loss|rebalance|planner|strays|outdated|stuck|transfers|delete|merge|unreachable",
    "answers": "answers|gateway|placement",
    "reboots": "reboot|maintenance|catching_up|quick_return|continuous|former_holders|missed_writes",
    "status": "status|verification|busy_shards|ordinary_life|advice",
    "matrix": "matrix",
    "other": "",
}
#: A test belongs to the first part of its build that matches. The last part of each build takes the rest.
PARTS = [
    Part("seeds", "release", "(cluster|raft)_seeds"),
    Part("short", "release", without=("long", "real-nodes")),
    Part("fake-matrix-2", "release", "fake_nodes_matrix_2"),
    Part("real-day", "release", "real_nodes_healthy_day"),
    *(Part(f"{kind}-{subject}", "release", f"{kind}_nodes_.*({names})")
      for kind in ("fake", "real") for subject, names in _SUBJECTS.items()),
    Part("chart-upgrades", "release", "chart_.*(upgrade|released|reference)"),
    Part("chart-routine", "release", "chart_(routine|losses)"),
    Part("chart-other", "release", "chart_|plain_manifests"),
    Part("hosts", "release", "production|rebuild"),
    Part("ansible-takeover", "release", "ansible_takeover"),
    Part("ansible-used-hosts", "release", "ansible_used_hosts"),
    Part("ansible", "release", "ansible|collection"),
    Part("packages", "release", "image|systemd|deploy|compose|fetch_content"),
    Part("long", "release"),
    Part("asan", "asan", without=("sim",)),
    Part("asan-simulations", "asan"),
    Part("tsan-processes", "tsan", "fake_nodes_|gateway_"),
    Part("tsan", "tsan"),
    *(Part(f"lint-{number + 1}") for number in range(LINT_SLICES)),
]


def part_of(preset: str, test: str, labels: Collection[str]) -> str | None:
    """Returns None only if the build has no parts."""
    return next((part.name for part in PARTS if part.preset == preset and re.match(part.names, test)
                 and not any(label in labels for label in part.without)), None)


def judge_tests(status: int, output: str) -> tuple[str, str]:
    """Returns the verdict on a run of ctest, and its reason. ctest itself counts a skipped test as passed."""
    results = re.findall(r"^ *\d+/\d+ Test +#\d+: (\S+) [ .*]*(\w+)", output, re.MULTILINE)
    failed = [name for name, result in results if result not in ("Passed", "Skipped")]
    if failed or status != 0 or not results:
        return FAILED, _some(failed) or f"exit status {status} after {len(results)} tests"
    if skipped := [name for name, result in results if result == "Skipped"]:
        return SKIPPED, _some(skipped)
    return PASSED, f"tests: {len(results)}"


def _some(names: list[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")


@dataclasses.dataclass(frozen=True)
class Result:
    revision: str
    part: str
    verdict: str = NOT_RUN
    detail: str = ""
    seconds: float | None = None


class Record:
    """The latest result of each part on each revision, seen from one revision."""

    def __init__(self, path: Path, revision: str) -> None:
        self.path, self.revision = path, revision
        self.results = [Result(**each) for each in json.loads(path.read_text())] if path.exists() else []

    def result(self, part: Part) -> Result:
        own = [each for each in self.results if each.part == part.name]
        earlier = f"{own[-1].verdict} on {own[-1].revision}" if own else ""
        return next((each for each in own if each.revision == self.revision),
                    Result(self.revision, part.name, detail=earlier))

    def unpassed(self, parts: Sequence[Part]) -> list[Part]:
        """The parts that have not run come first, so that a failing part cannot use up every attempt's time."""
        return sorted((part for part in parts if self.result(part).verdict != PASSED),
                      key=lambda part: self.result(part).verdict != NOT_RUN)

    def run(self, parts: Sequence[Part], execute: Callable[[Part], tuple[str, str]]) -> None:
        """Saves each result at once, so an interruption loses only the part that was running."""
        for part in parts:
            began = time.monotonic()
            verdict, detail = execute(part)
            self.results = [each for each in self.results if (each.revision, each.part) != (self.revision, part.name)]
            self.results.append(Result(self.revision, part.name, verdict, detail, time.monotonic() - began))
            temporary = self.path.with_suffix(".new")
            temporary.write_text(json.dumps([dataclasses.asdict(each) for each in self.results], indent=1))
            temporary.replace(self.path)

    def table(self, parts: Sequence[Part]) -> str:
        lines = [f"{'part':18}{'result':9}minutes  details"]
        for each in map(self.result, parts):
            minutes = "" if each.seconds is None else f"{each.seconds / 60:.1f}"
            lines.append(f"{each.part:18}{each.verdict:9}{minutes:>7}  {each.detail}".rstrip())
        passed = len(parts) - len(self.unpassed(parts))
        return "\n".join([*lines, f"{passed} of {len(parts)} parts have passed on {self.revision}"])
