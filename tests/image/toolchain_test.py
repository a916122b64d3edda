#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The toolchain check of ./dev, for a user who lacks tools: what it prints, and that those commands get the tools.

`Advice` needs no network. `Install` takes GCC, CMake, Python and Node.js from conda-forge. Its curl and rustup are
stand-ins that supply this machine's micromamba and Rust."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RUST = tomllib.loads((ROOT / "engine/Cargo.toml").read_text())["package"]["rust-version"]
PYTHON = (ROOT / ".python-version").read_text().strip()
CURRENT = {"python3": PYTHON, "c++": "16.1", "cmake": "4.4", "cargo": RUST, "node": "26.0", "micromamba": "2.0"}
DEBIAN_12 = {"python3": "3.11", "c++": "12.2", "cmake": "3.25", "cargo": "1.63", "node": "18.20"}
CURL = """case "$*" in
  *"/mamba-org/micromamba-releases/releases/latest/download/micromamba-linux-"*)
    while [ "$1" != -o ]; do shift; done
    mkdir -p "${{2%/*}}" && cat {micromamba} >"$2" ;;
  *" https://sh.rustup.rs") echo 'mkdir -p ~/.cargo/bin && cp ~/rustup ~/.cargo/bin/' ;;
  *) exit 22 ;;
esac"""
RUSTUP = """[ "$1 $2 $3" = "toolchain install $RUSTUP_TOOLCHAIN" ] && ln -s {sysroot}/bin/* ~/.cargo/bin/"""


class User(unittest.TestCase):
    """A home folder with a checkout's scripts, and a PATH with the system's programs but none of the toolchain."""

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-toolchain-", dir="/tmp")))
        for folder in ("bin", "almanac/scripts"):
            (self.home / folder).mkdir(parents=True)
        for name in ("dev", "scripts/setup", "scripts/toolchain", ".python-version"):
            shutil.copy(ROOT / name, self.home / "almanac" / name)
        for path in Path("/usr/bin").iterdir():
            if path.name not in (*CURRENT, "rustc", "rustup", "curl"):
                (self.home / "bin" / path.name).symlink_to(path)

    def script(self, path, text):
        (self.home / path).parent.mkdir(parents=True, exist_ok=True)
        (self.home / path).write_text(f"#!/bin/sh\n{text}\n")
        (self.home / path).chmod(0o755)

    def provide(self, versions):
        for program, version in versions.items():
            self.script(f"bin/{program}", f"echo {program} {version}.0")

    def shell(self, commands):
        network = {name: value for name, value in os.environ.items() if re.search("(?i)_proxy$|^SSL_CERT_", name)}
        return subprocess.run(["/bin/bash", "-ec", commands], cwd=self.home, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, env={"HOME": self.home, "PATH": self.home / "bin", **network})

    def refusal(self, command="almanac/dev setup toolchain"):
        """The programs that the check names, and the commands that it prints."""
        done = self.shell(command)
        self.assertEqual(done.returncode, 1, done)
        return (re.findall(r"(?m)^setup: (\S+) \S+ or later", done.stderr),
                "\n".join(re.findall(r"(?m)^  (.+)", done.stderr)))


class Advice(User):
    def test_current_tools_pass_silently(self):
        self.provide(CURRENT)
        done = self.shell("almanac/dev setup toolchain")
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))

    def test_a_build_names_all_that_it_lacks_at_once(self):
        self.provide(DEBIAN_12)
        programs, commands = self.refusal("almanac/dev build")
        self.assertEqual(programs, ["python3", "c++", "cmake", "cargo"])
        self.assertRegex(commands, r"(?s)install -y .*curl\n.*micromamba-linux.*sh\.rustup\.rs.*scripts/toolchain")
        self.assertNotIn("nodejs", commands)

    def test_only_the_missing_tool_gets_commands(self):
        self.provide({"curl": "8.0", "rustup": "1.28"})
        marks = {"python3": "scripts/toolchain", "c++": "scripts/toolchain", "cmake": "scripts/toolchain",
                 "cargo": f"rustup toolchain install {RUST} ", "node": "nodejs=26", "micromamba": "curl "}
        for program, mark in marks.items():
            with self.subTest(program):
                self.provide(CURRENT | {program: "0.9"})
                programs, commands = self.refusal()
                self.assertEqual((programs, {each for each in marks.values() if each in commands}), ([program], {mark}))

    def test_an_outdated_compiler_in_cxx_is_replaced(self):
        self.provide(CURRENT | {"old++": "12.2"})
        programs, commands = self.refusal("CXX=old++ almanac/dev build")
        self.assertEqual(programs, ["old++"])
        self.assertRegex(commands, r"(?m)^export .* CXX=c\+\+$")

    def test_an_outdated_environment_does_not_hide_the_users_python(self):
        self.provide(CURRENT)
        self.script("almanac/build/python/bin/python3", "echo Python 3.11.2")
        self.assertEqual(self.shell("almanac/dev setup toolchain").returncode, 0)

    def test_the_toolchain_script_says_that_it_needs_micromamba(self):
        done = self.shell("almanac/scripts/toolchain tools")
        self.assertEqual(done.returncode, 1)
        self.assertIn("micromamba is not in PATH; ./dev setup toolchain", done.stderr)

    def test_the_image_and_the_workflow_take_the_engines_rust(self):
        self.assertIn(f"/rust:{RUST}-", (ROOT / "packaging/Containerfile").read_text())
        self.assertIn(f'toolchain: "{RUST}"', (ROOT / ".github/workflows/ci.yml").read_text())


class Install(User):
    def test_the_printed_commands_get_every_tool(self):
        sysroot = subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip()
        self.script("bin/curl", CURL.format(micromamba=shutil.which("micromamba")))
        self.script("rustup", RUSTUP.format(sysroot=sysroot))
        self.provide(DEBIAN_12)
        programs, commands = self.refusal()
        self.assertEqual(programs, list(CURRENT))
        (self.home / "a.cc").write_text('#include <print>\nint main() { std::println("built by GCC {}", __GNUC__); }\n')
        done = self.shell(f"""{commands}
            almanac/dev setup toolchain
            c++ -std=c++23 a.cc && ./a.out
            echo 'fn main() {{ println!("built by Rust"); }}' | rustc - && ./rust_out
            python3 -m venv environment && environment/bin/python3 -c 'import pip, ssl'""")
        self.assertEqual(done.returncode, 0, commands + done.stdout + done.stderr)
        self.assertIn("built by GCC 16\nbuilt by Rust\n", done.stdout)


if __name__ == "__main__":
    if "Install" in sys.argv and not shutil.which("micromamba"):
        print("skipped: it needs micromamba; ./dev setup toolchain prints the commands that install it")
        sys.exit(77)
    unittest.main()
