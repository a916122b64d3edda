# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Lists the tests of the full tier, each with its part and its key. It configures the builds, but compiles nothing."""
import json
import os
import subprocess
import sys
from collections.abc import Collection, Iterator
from typing import Any

import full_run
from full_run import Test, full_name
from result_keys import Checkout

#: These trees are never built, so asking for the status cannot disturb a run.
CONFIGURED = "build/test-all/configured"
LINT_SLICES = 4
#: tests/static/run names these files, but they only decide when its tests run.
SCHEDULING = {"tests/durations.txt", "scripts/test_plan", "scripts/lib/full_tier/scheduler.py",
              "scripts/lib/full_tier/release_time.py"}
#: The checks that are shell commands instead of ctest's tests. Only `static` belongs to the release check.
COMMANDS = {
    "static": ': "${ALMANAC_DATA_NODE:?}" "${ALMANAC_PACKAGES:?}" && ./dev setup test-all && ./dev build release && '
              "scripts/build_released && ./dev release && tests/static/run",
    "includes": "./dev setup lint && scripts/lint_includes",
    **{f"lint-{number}": f"ALMANAC_LINT_SLICE={number}/{LINT_SLICES} ./dev lint --analyzer"
       for number in range(1, LINT_SLICES + 1)},
}


def environment(part: str) -> dict[str, str]:
    """`static` upgrades from ALMANAC_PACKAGES. The hosts' tests would install those packages instead of today's."""
    return {name: value for name, value in os.environ.items() if name != "ALMANAC_PACKAGES" or part == "static"}


def _registered(checkout: Checkout, preset: str) -> list[dict[str, Any]]:
    build = f"{CONFIGURED}/{preset}"
    done = subprocess.run(["scripts/test_plan", "list", preset, build], cwd=checkout.root, text=True,
                          stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f"cannot list the tests of the {preset} build; if a package is missing, run ./dev setup test")
    checkout.add_build(build)
    return list(json.loads(done.stdout.replace(f"{checkout.root}/", "")))


def _of_build(checkout: Checkout, preset: str, registered: list[dict[str, Any]],
              for_release: Collection[str] = ()) -> Iterator[Test]:
    for test in registered:
        labels, command = test["properties"]["LABELS"], " ".join(test["command"])
        inputs = set(checkout.files) if "tidy" in labels else checkout.inputs([command], f"{CONFIGURED}/{preset}")
        folder = next(label.removeprefix("folder:") for label in labels if label.startswith("folder:"))
        name = full_name(preset, test["name"])
        yield Test(name, folder if preset == "release" else preset, name in for_release, inputs,
                   checkout.key(json.dumps(test, sort_keys=True), inputs, environment("")), preset=preset)


def named(checkout: Checkout, preset: str, names: Collection[str]) -> Iterator[Test]:
    """Only these tests of one build, which is much quicker than listing all."""
    return _of_build(checkout, preset, [test for test in _registered(checkout, preset)
                                        if full_name(preset, test["name"]) in names])


def tests(checkout: Checkout) -> Iterator[Test]:
    registered = {preset: _registered(checkout, preset) for preset in full_run.PRESETS}
    for_release = full_run.for_release(registered)
    for preset in registered:
        yield from sorted(_of_build(checkout, preset, registered[preset], for_release), key=lambda test: test.part)
    for name, command in COMMANDS.items():
        words, inputs = [command], set(checkout.files)
        if name == "static":
            build = f"{CONFIGURED}/release"
            words += [json.dumps(test, sort_keys=True) for test in registered["release"]
                      if "static" in test["properties"]["LABELS"]]
            inputs = checkout.inputs([*words, "tests/static/* scripts/release scripts/build_static cmake/*"], build)
            inputs -= SCHEDULING
        else:
            inputs = {path for path in inputs if not path.endswith(".md")}
        yield Test(name, name, name == "static", inputs, checkout.key(" ".join(words), inputs, environment(name)),
                   command=command)
