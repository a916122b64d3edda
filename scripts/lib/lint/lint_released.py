# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Finds the C++ files that clang-tidy has already passed, with the same code, in the last release."""
import lint_cpp
from lint_files import ROOT, output_of, run_tool

#: Every file of it has passed the linters, with the analyzer.
LAST_RELEASE = "ff6aac8"


def has_same_code(path: str) -> bool:
    released = run_tool("git", "show", f"{LAST_RELEASE}:{path}")
    return (released.returncode == 0 and (ROOT / path).is_file()
            and lint_cpp.code_of(released.stdout.encode()) == lint_cpp.code_of((ROOT / path).read_bytes()))


def passed_files(paths: list[str]) -> set[str]:
    """Those whose unit reads only files that are the same as in the release. None without the release's commit."""
    if run_tool("git", "cat-file", "-e", f"{LAST_RELEASE}^{{commit}}").returncode != 0:
        return set()
    changed = set(output_of("git", "diff", "-z", "--name-only", "--no-renames", LAST_RELEASE).split("\0"))
    changed |= set(output_of("git", "ls-files", "-z", "--others", "--exclude-standard").split("\0"))
    if any(path.endswith(".clang-tidy") for path in changed):
        return set()
    changed = {path for path in changed if path.endswith((".cc", ".h")) and not has_same_code(path)}
    known, units = lint_cpp.configured_sources()
    inputs = lint_cpp.scan_includes({path: lint_cpp.flags_for(path, known) for path in paths})

    def is_changed(path: str) -> bool:
        # Generated headers are not in git.
        return path not in inputs or any(file in changed or file.startswith("build/") for file in inputs[path])

    changed_units = {units.get(path, path) for path in paths if is_changed(path)}
    return {path for path in paths if units.get(path, path) not in changed_units}
