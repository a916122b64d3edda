# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Turns the recorded durations into ctest's slots and order, and writes the file from which ctest runs the tests.

A test is a dictionary with a name, a command and ctest's properties. The full tier is a run of scripts/test_all.
"""
import dataclasses
import math
import os
import re
import shutil
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
DURATIONS, MEASURED = ROOT / "tests" / "durations.txt", ROOT / "build" / "durations.txt"
#: The factor for deadlines that only detect a hang, unless ALMANAC_PATIENCE is set.
PATIENCE = "2"

#: Most tests wait most of the time, so two share a core. A test that sets PROCESSORS gets those cores to itself.
TESTS_PER_CORE = 2
#: A test takes an even number of ctest's slots and a simulation one, so an odd slot is free for the simulations alone.
#: In the shorter tiers, these are the slots of a test whose CPU time is not recorded.
SLOTS_PER_TEST = 40
#: Even an idle test needs memory, and CPU time in bursts. The shorter tiers round to a multiple of the step.
SLOTS_PER_TEST_MIN, SLOTS_STEP = 30, 10
#: A shorter test cannot starve another, and its times are mostly noise.
TRUSTED_SECONDS_MIN = 1

#: In the full tier, tests that fill all slots keep this share of the cores busy. Bursts and simulations get the rest.
LOAD_MAX = 0.9
#: The full tier has hours of scenarios that mostly wait, and whose bursts rarely coincide.
BUSY_CORES_MIN = 0.07
#: A test that adds more than this to the full tier starts early, because it would otherwise run last, nearly alone.
LARGE_SECONDS = 300
#: The recorded CPU time of a test with the label `containers` lacks that of the services in them.
CONTAINERS_BUSY_CORES = 0.25
#: Without a record, a long test takes this share of its timeout, as the recorded ones do on average.
SHARE_OF_TIMEOUT = 0.25
#: Most other tests without a record take less than a second.
SHORT_SECONDS = 3
#: The busy cores of a test without recorded CPU time, by the first matching label: the recorded averages, rounded up.
BUSY_CORES = (("sim", 1.0), ("unit", 1.0), ("containers", 0.25), ("folder:data_nodes", 0.2), ("", 0.4))

type Test = dict[str, Any]
type Durations = Mapping[str, Sequence[float]]


@dataclasses.dataclass(frozen=True)
class Need:
    """How long a test takes if it has enough CPU, and how many cores it keeps busy on average."""
    seconds: float
    busy_cores: float


def labels_of(test: Test) -> list[str]:
    return list(test["properties"].get("LABELS", []))


def cores() -> int:
    return len(os.sched_getaffinity(0))


def jobs(core_count: int) -> int:
    """The slots of one ctest run: those of the cores, of one more test, and of a simulation."""
    return SLOTS_PER_TEST * (TESTS_PER_CORE * core_count + 1) + 1


def read_durations(path: Path) -> dict[str, list[float]]:
    """Each test's seconds, followed by its CPU seconds if they are known. A test's last line counts."""
    rows = re.findall(r"(?m)^([\d.]+) (\S+)(?: ([\d.]+))?$", path.read_text("utf-8"))
    return {name: [float(number) for number in (seconds, cpu) if number] for seconds, name, cpu in rows}


def write_durations() -> None:
    """Tests that have not passed here keep their line."""
    if not MEASURED.exists():
        sys.exit("test_plan: no test has passed in this checkout; run ./dev test first")
    durations = {**read_durations(DURATIONS), **read_durations(MEASURED)}
    with DURATIONS.open("w", encoding="utf-8") as file:
        file.write("# Each test's seconds, name and CPU seconds. Written by scripts/test_plan durations.\n")
        for name, (seconds, *cpu) in sorted(durations.items()):
            print(f"{seconds:g}", name, *cpu, file=file)


def record_of(test: Test, durations: Durations) -> Sequence[float]:
    """Until a test has run with the static programs, its record with the dynamic ones counts."""
    return durations.get(test["name"]) or durations.get(test["name"].removeprefix("static."), ())


def need_of(test: Test, durations: Durations) -> Need:
    labels, record = labels_of(test), record_of(test, durations)
    seconds = SHARE_OF_TIMEOUT * test["properties"]["TIMEOUT"] if "long" in labels else SHORT_SECONDS
    if record:
        seconds = record[0]
    elif "sample" in labels and "long" in labels:
        parts = next((int(label.removeprefix("one-in:")) for label in labels if label.startswith("one-in:")), 1)
        whole = need_of({"name": test["name"].rpartition(".")[0], "properties": {
            **test["properties"], "LABELS": [label for label in labels if label != "sample"]}}, durations)
        return Need(whole.seconds / parts, whole.busy_cores)
    if len(record) == 2:
        busy = record[1] / seconds
    else:
        busy = next(busy for start, busy in BUSY_CORES if any(label.startswith(start) for label in labels))
    return Need(seconds, busy + (CONTAINERS_BUSY_CORES if "containers" in labels else 0))


def _place_in_short_tier(test: Test, durations: Durations, core_count: int) -> tuple[int, float]:
    """The test's slots and its cost. The slowest tests start first, so that none runs alone at the end."""
    properties, record = test["properties"], record_of(test, durations)
    declared, is_locked = properties.get("PROCESSORS", 0), "RESOURCE_LOCK" in properties
    slots = SLOTS_PER_TEST * (TESTS_PER_CORE * declared or 1)
    need = need_of(test, durations)
    if len(record) == 2 and need.seconds >= TRUSTED_SECONDS_MIN:
        used = min(1, need.busy_cores / core_count) * (jobs(core_count) - 1)
        slots = max(SLOTS_PER_TEST_MIN, SLOTS_STEP * round(used / SLOTS_STEP), slots if declared or is_locked else 0)
    return slots, need.seconds


def _place_in_full_tier(test: Test, durations: Durations, core_count: int) -> tuple[int, float]:
    """The test's slots and its cost."""
    need = need_of(test, durations)
    busy = max(need.busy_cores, BUSY_CORES_MIN)
    # Each core can have a test that only computes.
    share = min(1, min(busy / LOAD_MAX, max(1, busy)) / core_count)
    slots = max(2 * math.ceil(share * (jobs(core_count) - 1) / 2 - 1e-9),
                SLOTS_PER_TEST * TESTS_PER_CORE * test["properties"].get("PROCESSORS", 0))
    return slots, need.seconds


def schedule(tests: Sequence[Test], durations: Durations, is_full: bool, core_count: int) -> None:
    """Sets each test's slots, and its place in the order: ctest starts the highest COST that fits."""
    for test in tests:
        properties = test["properties"]
        declared = properties.get("PROCESSORS", 0)
        slots, cost = (_place_in_full_tier if is_full else _place_in_short_tier)(test, durations, core_count)
        if "sim" in labels_of(test):
            # A simulation has its own clock. One at a time takes the CPU time that the other tests leave.
            test["command"] = ["nice", "-n", "19", *test["command"]]
            properties["RESOURCE_LOCK"] = ["simulation"]
            properties["TIMEOUT"] *= 6 if is_full else 3
            slots, rank = 1, 3
        elif properties.get("RUN_SERIAL"):
            slots, rank = jobs(core_count), 4
        elif declared >= core_count:
            slots, rank = jobs(core_count) - 1, 2
        else:
            # Later, several slots are never free at once.
            is_large = is_full and cost * slots / jobs(core_count) > LARGE_SECONDS
            rank = 1 if declared or is_large or "RESOURCE_LOCK" in properties else 0
        properties["PROCESSORS"] = slots
        properties["COST"] = 10000 * rank + cost


def _patience() -> float:
    text = os.environ.get("ALMANAC_PATIENCE") or PATIENCE
    if not re.fullmatch(r"[1-9]\d*(\.\d+)?", text):
        sys.exit(f"test_plan: ALMANAC_PATIENCE must be a number of at least 1, not {text!r}")
    return float(text)


def _quote(text: str) -> str:
    """A CMake argument that means exactly `text`."""
    signs = ""
    while f"]{signs}]" in text or text.endswith(f"]{signs}"):
        signs += "="
    return f"[{signs}[{text}]{signs}]"


def _registration(test: Test) -> Iterable[str]:
    """The test records its times, and its deadlines are scaled."""
    name, properties = _quote(test["name"]), dict(test["properties"])
    command = [sys.executable, "-IS", ROOT / "scripts" / "time_test", MEASURED, test["name"], *test["command"]]
    properties["ENVIRONMENT"] = [f"ALMANAC_PATIENCE={_patience():g}", *properties.get("ENVIRONMENT", [])]
    properties["TIMEOUT"] *= _patience()
    yield f"add_test({name} {' '.join(_quote(str(word)) for word in command)})\n"
    for key, value in properties.items():
        text = ";".join(map(str, value)) if isinstance(value, list) else str(value)
        yield f"set_tests_properties({name} PROPERTIES {key} {_quote(text)})\n"


def write_plan(directory: Path, tests: Sequence[Test], is_full: bool) -> None:
    """Afterwards, `ctest --test-dir DIRECTORY -j JOBS` runs the tests."""
    schedule(tests, read_durations(DURATIONS), is_full, cores())
    # ctest would start the tests that failed last time first. Those that need every core would then run last, alone.
    shutil.rmtree(directory / "Testing", ignore_errors=True)
    directory.mkdir(parents=True, exist_ok=True)
    text = "".join(line for test in tests for line in _registration(test))
    (directory / "CTestTestfile.cmake").write_text(text, "utf-8")
