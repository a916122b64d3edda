# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Compares the matrix with the commands of influxd-ctl, and with the manual's tables of conditions."""
import fnmatch
import os
import re
import subprocess
from collections.abc import Collection, Mapping
from pathlib import Path

import scenario

from matrix import commands, conditions, known
from matrix.cells import CELLS


def gaps(bin_dir: str) -> list[str]:
    text = subprocess.run([os.path.join(bin_dir, "influxd-ctl"), "help"], capture_output=True, text=True, timeout=60)
    manual = Path(scenario.ROOT, "docs/internals/conditions.md").read_text(encoding="utf-8")
    return [
        *compare("command", re.findall(r"^    ([a-z][a-z-]+) ", text.stdout + text.stderr, re.MULTILINE),
                 {line.split()[0] for row in commands.COMMANDS for line in row.lines}, commands.EXEMPT),
        *compare("condition", re.findall(r"^\| `([a-z-]+)` \|", manual, re.MULTILINE),
                 {name for column in conditions.CONDITIONS for name in column.covers}, conditions.EXEMPT),
        *(f"the known failure {name} is no cell" for each in known.KNOWN for name in each.cells
          if not fnmatch.filter(CELLS, name))]


def compare(kind: str, existing: Collection[str], covered: set[str], exempt: Mapping[str, str]) -> list[str]:
    excused = {name for name, reason in exempt.items() if reason}
    return [*(f"the {kind} {name} is neither in the matrix nor exempt" for name in set(existing) - covered - excused),
            *(f"the {kind} {name} does not exist" for name in (covered | excused) - set(existing)),
            *(f"the {kind} {name} is both in the matrix and exempt" for name in covered & excused)]
