# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Decides which files scripts/lint checks, and in which language each is written."""
import collections
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BUILD = ROOT / "build" / "lint"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "almanac-lint"
EXEMPT_LIST = "scripts/lint_exempt.txt"
COLLECTION = "deploy/ansible/"
RELEASE = "3d936577852550015c79eeb17d06ea779f354fb1"
TOOL_TIMEOUT_SECONDS = 1800

SUFFIXES = {".cc": "c++", ".cpp": "c++", ".h": "c++", ".hpp": "c++", ".rs": "rust", ".py": "python",
            ".sh": "shell", ".bash": "shell", ".js": "javascript"}

#: One run of a linter. It returns its findings as text.
Job = Callable[[], list[str]]


class LintError(Exception):
    """The linters could not be run."""


def run_tool(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8",
                          errors="replace", timeout=TOOL_TIMEOUT_SECONDS)


def output_of(*command: str | Path) -> str:
    """Runs a command that must succeed."""
    done = run_tool(*command)
    if done.returncode != 0:
        raise LintError(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def language_of(path: str) -> str | None:
    file = ROOT / path
    if file.is_symlink() or not file.is_file():
        return None
    if path.startswith(COLLECTION) and file.suffix == ".yml":
        return "ansible"
    if file.suffix in SUFFIXES:
        return SUFFIXES[file.suffix]
    with file.open("rb") as stream:
        first_line = stream.readline(200)
    if re.match(rb"#!.*\bpython", first_line):
        return "python"
    return "shell" if re.match(rb"#!.*\b(ba|da)?sh\b", first_line) else None


def exempt_files() -> set[str]:
    lines = (ROOT / EXEMPT_LIST).read_text(encoding="utf-8").splitlines()
    return {line for line in lines if line and not line.startswith("#")}


def new_files() -> dict[str, str]:
    """Maps each source file that is neither exempt nor ignored by git to its language."""
    listed = output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return {path: language for path in sorted(set(listed) - exempt_files()) if (language := language_of(path))}


def select(arguments: list[str], new: dict[str, str]) -> list[str]:
    """Returns the new files among the named files and folders."""
    named = [Path(argument).resolve() for argument in arguments]
    for path in named:
        if not path.exists() or not path.is_relative_to(ROOT):
            raise LintError(f"{path} is not a file of this checkout")
    return [path for path in new if any((ROOT / path).is_relative_to(name) for name in named)]


def check_exempt_list() -> list[str]:
    """Finds entries whose file is gone and, if the clone has the release, entries that the release did not have."""
    exempt = sorted(exempt_files())
    findings = [f"{EXEMPT_LIST}: {path} does not exist; correct the line if the file moved, or else delete it"
                for path in exempt if not (ROOT / path).is_file()]
    release = run_tool("git", "ls-tree", "-r", "-z", "--name-only", RELEASE)
    if release.returncode == 0:
        # A move keeps the file name.
        surplus = collections.Counter(Path(path).name for path in exempt)
        surplus.subtract(Path(path).name for path in release.stdout.split("\0"))
        findings += [f"{EXEMPT_LIST}: lists more files named {name} than the release had; new files are not exempt"
                     for name in +surplus]
    return findings
