# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Lists the tests of the full tier, each with its part and its key. It configures the builds, but compiles nothing."""
import ast
import functools
import json
import os
import re
import runpy
import subprocess
import sys
from collections.abc import Collection, Iterator
from typing import Any

import full_run
from full_run import Test
from result_keys import Checkout

#: These trees are never built, so asking for the status cannot disturb a run.
CONFIGURED = "build/test-all/configured"


def environment(part: str) -> dict[str, str]:
    """`static` upgrades from ALMANAC_PACKAGES. The hosts' tests would install those packages instead of today's."""
    return {name: value for name, value in os.environ.items() if name != "ALMANAC_PACKAGES" or part == "static"}


@functools.cache
def has_steps_only_for_fakes(source: str) -> bool:
    """Whether a scenario leaves out a case or a statement on real nodes. An unfamiliar condition counts as yes."""
    def leaves(statement: ast.stmt) -> bool:
        return bool(re.match(r"return\b|continue|break|self\.skipTest|raise .*SkipTest", ast.unparse(statement)))

    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Call) and "skip" in getattr(node.func, "attr", "") and "REAL" in ast.unparse(node):
            return True
        if isinstance(node, ast.If) and re.search(r"\b(REAL|is_real)\b", condition := ast.unparse(node.test)):
            if condition not in ("scenario.REAL", "not scenario.REAL", "scenario.REAL is None"):
                return True
            real, fake = (node.body, node.orelse) if condition == "scenario.REAL" else (node.orelse, node.body)
            if any(map(leaves, real)) or not all(map(leaves, fake)):
                return True
    return False


def _registered(checkout: Checkout, preset: str) -> list[dict[str, Any]]:
    build = f"{CONFIGURED}/{preset}"
    done = subprocess.run(["scripts/test_plan", "list", preset, build], cwd=checkout.root, text=True,
                          stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f"cannot list the tests of the {preset} build; if a package is missing, run ./dev setup test")
    checkout.add_build(build)
    return list(json.loads(done.stdout.replace(f"{checkout.root}/", "")))


def _name(preset: str, test: dict[str, Any]) -> str:
    return str(test["name"]) if preset == "release" else f"{preset}.{test['name']}"


def _of_build(checkout: Checkout, preset: str, registered: list[dict[str, Any]]) -> Iterator[Test]:
    commands, variables = {" ".join(test["command"]) for test in registered}, environment("")
    for test in registered:
        labels, command = set(test["properties"].get("LABELS", [])), " ".join(test["command"])
        inputs = set(checkout.files) if "tidy" in labels else checkout.inputs([command], f"{CONFIGURED}/{preset}")
        if "--nodes fake" in command and command.replace("--nodes fake", "--nodes real") in commands:
            sources = [checkout.text(path) for path in inputs if path.endswith("_test.py")]
            if not any(map(has_steps_only_for_fakes, sources)):
                labels.add(full_run.REPEATED)
        yield Test(_name(preset, test), full_run.part_of(preset, test["name"], labels), inputs,
                   checkout.key(json.dumps(test, sort_keys=True), inputs, variables))


def named(checkout: Checkout, preset: str, names: Collection[str]) -> Iterator[Test]:
    """Only these tests of one build, which is much quicker than listing all."""
    return _of_build(checkout, preset, [test for test in _registered(checkout, preset) if _name(preset, test) in names])


def tests(checkout: Checkout) -> Iterator[Test]:
    registered = {preset: _registered(checkout, preset) for preset in full_run.PRESETS}
    for preset in registered:
        yield from _of_build(checkout, preset, registered[preset])
    for part in full_run.PARTS:
        words, inputs = [part.command], set(checkout.files)
        if part.name == "static":
            build = f"{CONFIGURED}/release"
            borrowed = runpy.run_path(f"{checkout.root}/tests/static/run")["BORROWED"]
            words += [json.dumps(test, sort_keys=True) for test in registered["release"]
                      if re.match(borrowed, test["name"]) and f"{build}/bin" in str(test["command"])]
            inputs = checkout.inputs([*words, "tests/static/* scripts/release scripts/build_static cmake/*"], build)
        elif part.command:
            inputs = {path for path in inputs if not path.endswith(".md")}
        if part.command:
            yield Test(part.name, part, inputs, checkout.key(" ".join(words), inputs, environment(part.name)))
