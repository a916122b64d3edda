# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The tests that tests/static/run runs with the static programs, in the form that scheduler.py takes."""
import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from scheduler import ROOT, Test, labels_of

WORK = ROOT / "build/static-test"
NATIVE, EMULATED = WORK / "amd64/bin", WORK / "emulated/bin"
MODULES = ("scripts/lib", "scripts/lib/nodes", "tests/chaos", "tests/cluster", "tests/data_nodes/kits", "tests/docs",
           "tests/image", "tests/packages")
TIMEOUT_SECONDS = 900


def _own(name: str, script: Path, programs: Path, *environment: str) -> Test:
    return {"name": f"static.{name}", "command": [sys.executable, "-B", str(script), "--bin", str(programs)],
            "properties": {"LABELS": ["long"], "TIMEOUT": TIMEOUT_SECONDS, "ENVIRONMENT": list(environment)}}


def tests(registered: Iterable[Test], dynamic: Path) -> Iterator[Test]:
    """Takes the tests of the release build, and the folder of the programs that their commands name."""
    path = "PYTHONPATH=" + os.pathsep.join(str(ROOT / folder) for folder in MODULES)
    for script in sorted(ROOT.glob("tests/static/*_test.py")):
        yield _own(script.stem, script, NATIVE, path)
    yield _own("arm64_stored_files_test", ROOT / "tests/compat/stored_files_test.py", EMULATED)
    for test in registered:
        if "static" in labels_of(test):
            command = [word.replace(str(dynamic), str(NATIVE)) for word in test["command"]]
            if command == test["command"]:
                sys.exit(f"{test['name']} has the label static, but its command names no program")
            # No exit status counts as a skip, because a release needs every test.
            properties = {key: value for key, value in test["properties"].items()
                          if key in ("LABELS", "TIMEOUT", "ENVIRONMENT")}
            if "PROCESSORS" in test["properties"]:  # It has had every core with the dynamic programs.
                properties["PROCESSORS"] = 1
            yield {"name": f"static.{test['name']}", "command": command, "properties": properties}
