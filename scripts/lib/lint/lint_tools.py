# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs shellcheck, flake8, ESLint, tsc, ansible-lint, mypy and clippy. The last two keep their own caches."""
import functools
import json
import os
import re
import shutil
import tempfile
from pathlib import Path

from lint_files import BUILD, COLLECTION, ROOT, Job, LintError, run_tool

TEST = re.compile(r"(^|/)tests/|_test\.py$")
#: A Node.js that is not Debian's does not find Debian's modules by itself.
ESLINT = ["env", "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs", "eslint"]
ANSIBLE_LINT = ["env", "LC_ALL=C.UTF-8", "ansible-lint", "--offline"]


def findings_of(*command: str | Path) -> list[str]:
    done = run_tool(*command)
    if done.returncode == 0:
        return []
    return (done.stdout + done.stderr).splitlines() or [f"{command[0]} exited with status {done.returncode}"]


def shellcheck_jobs(paths: list[str]) -> list[Job]:
    return [lambda: findings_of("shellcheck", "--external-sources", "--source-path=SCRIPTDIR", "--format=gcc", *paths)]


def flake8_jobs(paths: list[str]) -> list[Job]:
    return [lambda: findings_of("flake8", "--jobs=1", *paths)]


def eslint_jobs(paths: list[str]) -> list[Job]:
    return [lambda: findings_of(*ESLINT, "--format=unix", *paths)]


def tsc_jobs(paths: list[str]) -> list[Job]:
    """Checks the JSDoc types of each folder, by its tsconfig.json."""
    folders = sorted({Path(path).parent for path in paths if not TEST.search(path)})
    return [functools.partial(findings_of, "tsc", "--project", folder) for folder in folders]


def ansible_jobs(_paths: list[str]) -> list[Job]:
    """Checks the whole collection, in a copy at the path where Ansible looks for its plugins."""
    def job() -> list[str]:
        with tempfile.TemporaryDirectory() as home:
            copy = shutil.copytree(ROOT / COLLECTION, Path(home, "ansible_collections/almanac/cluster"))
            return findings_of("env", f"--chdir={copy}", f"HOME={home}", f"XDG_CACHE_HOME={home}",
                               f"ANSIBLE_COLLECTIONS_PATH={home}", *ANSIBLE_LINT, "-qq", "--parseable", "--nocolor")
    return [job]


def mypy_jobs(paths: list[str]) -> list[Job]:
    # One run per file, because files in different folders may have the same module name.
    sources = [path for path in paths if not TEST.search(path)]
    return [lambda: [line for path in sources for line in findings_of("mypy", "--cache-dir", BUILD / "mypy", path)]]


def crate_of(path: str) -> Path:
    for folder in Path(path).parents:
        if (ROOT / folder / "Cargo.toml").is_file():
            return folder
    raise LintError(f"{path} belongs to no crate, so clippy cannot check it")


def clippy(crate: Path, paths: list[str]) -> list[str]:
    """Checks the whole crate and keeps the findings in `paths`. With lints capped, only compile errors are errors."""
    done = run_tool("cargo", "clippy", "--locked", "--quiet", "--all-targets", "--all-features",
                    "--message-format=json", "--manifest-path", crate / "Cargo.toml", "--target-dir", BUILD / "cargo",
                    "--", "--cap-lints=warn")
    findings: list[str] = []
    compiled: set[str] = set()
    for record in map(json.loads, done.stdout.splitlines()):
        if record["reason"] == "compiler-message":
            message = record["message"]
            files = {os.path.normpath(crate / span["file_name"]) for span in message["spans"] if span["is_primary"]}
            if message["level"] == "error" or files.intersection(paths):
                findings.append(f"{crate}: {message['rendered']}")
        elif record["reason"] == "compiler-artifact" and Path(record["manifest_path"]) == ROOT / crate / "Cargo.toml":
            for artifact in record["filenames"]:
                inputs = Path(re.sub(r"/lib([^/]+)\.rmeta$", r"/\1.d", artifact))
                if inputs.suffix == ".d":
                    compiled.update(os.path.normpath(crate / word) for word in inputs.read_text("utf-8").split())
    if done.returncode != 0:
        return [*findings, f"{crate}: cargo clippy failed:\n{done.stderr}"]
    return findings + [f"{path}: no module declares this file, so clippy cannot check it"
                       for path in paths if path not in compiled and Path(path).name != "build.rs"]


def clippy_jobs(paths: list[str]) -> list[Job]:
    return [functools.partial(clippy, crate, [path for path in paths if crate_of(path) == crate])
            for crate in sorted(set(map(crate_of, paths)))]
