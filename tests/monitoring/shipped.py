# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reads the files of deploy/monitoring and their page of the manual."""
import functools
import json
import os
import pathlib
import shutil
import sys

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
RULES = os.fspath(ROOT / "deploy/monitoring/alerts.yml")
SKIPPED = 77


def require(program):
    """Skips the test file if the program is missing. In CI that is a failure."""
    if shutil.which(program) is None:
        print(f"{program} is missing: install the Debian package prometheus")
        sys.exit(1 if os.environ.get("ALMANAC_CI") else SKIPPED)


@functools.cache
def rules():
    return [rule for group in yaml.safe_load(pathlib.Path(RULES).read_text())["groups"] for rule in group["rules"]]


def alerts():
    return [rule for rule in rules() if "alert" in rule]


def dashboard():
    return json.loads((ROOT / "deploy/monitoring/dashboard.json").read_text())


def manual():
    return (ROOT / "docs/monitoring.md").read_text()


def alert_reference():
    return (ROOT / "docs/metrics.md").read_text()
