# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The samples that the release check runs in place of the largest tests. Each version takes other cells and seeds."""
import copy
import re
from pathlib import Path
from typing import Any

import released

#: A sample is a test of its own, with its own result and times.
SUFFIX = ".sample"
#: The label of a test that the release check leaves to `./dev test --all`.
WHOLE = "whole"
#: These run the programs of one release that is neither the first nor the last.
OF_OTHER_RELEASES = ("ansible_takeover_test", "chart_released_test")
OF_EVERY_RELEASE = r"(compat_(old_programs|outputs|rolling_upgrade)|(fake|real)_nodes_(old_\w+|upgrade))_test"


def version_of(root: str) -> str:
    found = re.search(r"project\(\w+ VERSION (\d+\.\d+\.\d+)", Path(root, "CMakeLists.txt").read_text("utf-8"))
    if not found:
        raise ValueError(f"{root}/CMakeLists.txt states no version")
    return found[1]


def _selection(name: str, version: str) -> tuple[str, list[str]] | None:
    """The arguments and the variables that turn the test into its sample."""
    major, minor, patch = map(int, version.split("."))
    seed, tenth = 10000 * major + 100 * minor + patch, (major + minor + patch) % 10
    if re.fullmatch(OF_EVERY_RELEASE, name):
        return "", [f"ALMANAC_RELEASES={released.SAMPLE}"]
    # job_seeds_test stays whole, because its check of the coverage needs thousands of seeds.
    selections: dict[str, tuple[str, list[str]]] = {
        "absence_seeds_test": ("", [f"ALMANAC_FIRST_SEED={1000 * tenth + 1}", "ALMANAC_SEEDS=1000"]),
        "cluster_seeds_test": (f"--from {200 * tenth + 1} --first 200", []),
        "fake_nodes_matrix_1_test": (f"--sample 75 --seed {seed}", []),
        "fake_nodes_matrix_2_test": (f"--sample 75 --seed {seed}", []),
        "real_nodes_matrix_test": (f"--minutes 0 --sample 40 --seed {seed}", []),
        "real_nodes_gateway_matrix_test": (f"--minutes 0 --sample 20 --seed {seed + 1}", []),
    }
    return selections.get(name)


def with_sample(test: dict[str, Any], version: str) -> list[dict[str, Any]]:
    """Returns a test of ctest's listing, followed by its sample if it has one."""
    selection = _selection(test["name"], version)
    whole, sample = copy.deepcopy(test), copy.deepcopy(test)
    if selection or test["name"] in OF_OTHER_RELEASES:
        whole["properties"].setdefault("LABELS", []).append(WHOLE)
    if not selection:
        return [whole]
    arguments, variables = selection
    sample["name"] += SUFFIX
    if sample.get("command"):
        sample["command"] += arguments.split()
    if variables:
        sample["properties"].setdefault("ENVIRONMENT", []).extend(variables)
    return [whole, sample]
