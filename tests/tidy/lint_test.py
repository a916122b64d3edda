#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs a copy of scripts/lint on a small repository without history that has one error per language."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LINTER = ["scripts/lint", *(str(path.relative_to(ROOT)) for path in ROOT.glob("scripts/lib/lint/*.py"))]

CLEAN = {
    ".gitignore": "/build/\n",
    "CMakeLists.txt": "cmake_minimum_required(VERSION 3.25)\nproject(sample CXX)\n"
                      "set(CMAKE_EXPORT_COMPILE_COMMANDS ON)\n"
                      "add_library(sample src/old.cc src/user.cc src/bad.cc)\n",
    "src/old.cc": '#include "only_old_includes.h"\n',
    "src/user.cc": '#include "shared.h"\n',
    "engine/Cargo.toml": '[package]\nname = "sample"\nversion = "0.1.0"\nedition = "2021"\n',
    "engine/Cargo.lock": 'version = 3\n\n[[package]]\nname = "sample"\nversion = "0.1.0"\n',
    "engine/src/lib.rs": "pub mod bad;\n",
    "tests/untyped_test.py": "def check(value):\n    return value\n",
}
#: Path: its text, and the name of the finding.
FAULTY = {
    "src/bad.cc": ("int* Source() { return 0; }\n", "modernize-use-nullptr"),
    "src/shared.h": ("inline int* Shared() { return 0; }\n", "modernize-use-nullptr"),
    "src/only_old_includes.h": ("inline int* Alone() { return 0; }\n", "modernize-use-nullptr"),
    "tests/bad_test.cc": ("int* Test() { return 0; }\n", "modernize-use-nullptr"),
    "engine/src/bad.rs": ("pub fn same(a: u8) -> bool {\n    a == a\n}\n", "eq_op"),
    "scripts/shell_tool": ("#!/bin/sh\necho $1\n", "SC2086"),
    "scripts/python_tool": ("#!/usr/bin/env python3\ndef untyped(value):\n    return value\n", "no-untyped-def"),
    "scripts/wrong_type.py": ('COUNT: int = "one"\n', "assignment"),
    "tests/unused_test.py": ("import os\n", "F401"),
}


class LintTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.scratch = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.root = cls.scratch / "checkout"
        for path in [*LINTER, ".clang-tidy", ".flake8", ".mypy.ini"]:
            cls.write(path, (ROOT / path).read_text("utf-8"))
        subprocess.run(["git", "init", "-q", cls.root], check=True, capture_output=True)

    @classmethod
    def write(cls, path, text):
        (cls.root / path).parent.mkdir(parents=True, exist_ok=True)
        (cls.root / path).write_text(text, "utf-8")

    def setUp(self):
        for path, text in [*CLEAN.items(), *((path, text) for path, (text, _) in FAULTY.items())]:
            self.write(path, text)

    def lint(self, *arguments, exempt=(), status, **environment):
        self.write("scripts/lint_exempt.txt", "\n".join([*LINTER, "src/old.cc", *exempt]))
        done = subprocess.run([sys.executable, "scripts/lint", *arguments], cwd=self.root, text=True, timeout=600,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={**os.environ, "XDG_CACHE_HOME": str(self.scratch / "cache"), **environment})
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_an_error_in_a_new_file_fails(self):
        output = self.lint(status=1)
        for path, (_, finding) in FAULTY.items():
            place = path.removeprefix("engine/")
            self.assertRegex(output, rf"(?s){place}:\d+.{{0,400}}{finding}")
        self.assertIn(f" {len(FAULTY)} findings", output)

    def test_the_same_error_in_an_exempt_file_passes(self):
        self.assertIn("3 files, 0 findings", self.lint(exempt=FAULTY, status=0))

    def test_only_named_files_are_checked(self):
        self.assertIn("1 files, 1 findings", self.lint("scripts/shell_tool", status=1))
        self.assertIn("is not a file", self.lint("scripts/misspelt", status=1))

    def test_a_changed_header_is_not_served_from_the_cache(self):
        self.write("src/shared.h", "inline int* Shared() { return nullptr; }\n")
        self.lint("src/user.cc", status=0)
        self.write("src/shared.h", FAULTY["src/shared.h"][0])
        self.assertIn("src/shared.h:1", self.lint("src/user.cc", status=1))
        self.assertIn("src/shared.h:1", self.lint("src/user.cc", status=1))

    def test_each_source_of_a_unit_gets_every_check(self):
        for text, finding in [("int Read() {\n  int* none = nullptr;\n  return *none;\n}\n", "core.NullDereference"),
                              ("namespace a {}\nnamespace b = a;\n", "misc-unused-alias-decls"),
                              ("#include <cstddef>\n#include <cstddef>\n", "readability-duplicate-include")]:
            self.write("src/bad.cc", text)
            self.assertRegex(self.lint("--analyzer", "src/user.cc", "src/bad.cc", status=1),
                             rf"src/bad.cc:\d+.*{finding}")

    def test_a_run_without_the_analyzer_does_not_vouch_for_one_with_it(self):
        self.write("src/bad.cc", "int Read() {\n  int* none = nullptr;\n  return *none;\n}\n")
        self.lint("src/bad.cc", status=0)
        self.assertIn("core.NullDereference", self.lint("--analyzer", "src/bad.cc", status=1))

    def test_the_last_release_vouches_only_for_what_is_unchanged(self):
        def git(*words):
            return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words],
                                           cwd=self.root, text=True).strip()
        self.addCleanup(git, "tag", "-d", "ff6aac8")
        git("add", "-A")
        git("tag", "ff6aac8", git("commit-tree", "-m", "release", git("write-tree")))
        exempt = [path for path in FAULTY if not path.startswith("src/")]
        self.lint(exempt=exempt, status=0)
        self.write("src/shared.h", FAULTY["src/shared.h"][0] + "\n")
        self.assertIn("src/shared.h:1", self.lint(exempt=exempt, status=1))

    def test_a_file_that_cannot_be_checked_fails(self):
        self.write("src/user.cc", '#include "absent.h"\n')
        self.assertIn("clang-tidy failed", self.lint("src/user.cc", status=1))
        self.write("engine/src/lib.rs", "\n")
        self.assertIn("no module declares", self.lint("engine/src/bad.rs", status=1))

    def test_a_stale_exemption_fails(self):
        self.assertIn("src/gone.cc does not exist", self.lint(exempt=[*FAULTY, "src/gone.cc"], status=1))

    def test_a_missing_tool_fails_in_ci(self):
        only_git = self.scratch / "bin"
        only_git.mkdir()
        (only_git / "git").symlink_to(shutil.which("git"))
        self.assertIn("shellcheck", self.lint(status=1, PATH=str(only_git), ALMANAC_CI="1"))
        self.lint(status=77, PATH=str(only_git), ALMANAC_CI="")


if __name__ == "__main__":
    unittest.main()
