#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What influxd-ctl offers and suggests while a command is typed, and its version."""
import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

import harness
from tool_kit import Terminal, run


class Words(unittest.TestCase):
    def test_version_is_that_of_the_server(self):
        version = json.loads(run("version", "-o", "json").stdout)["version"]
        self.assertIn(f" v{version} (", run("version", program="influxd-meta").stdout)
        for word in ("version", "--version"):
            self.assertTrue(run(word).stdout.startswith(f"influxd-ctl v{version} (git: "))

    def test_a_mistyped_word_gets_a_suggestion(self):
        for words, meant in ((["shwo"], "show"), (["show-shard"], "show-shards"), (["rebalnce"], "rebalance"),
                             (["remove"], "remove-data, remove-meta or remove-shard"), (["users"], "user"),
                             (["user", "craete", "x"], "create"),
                             (["role", "grant", "x", "readdata", "-cluster-wide"], "ReadData")):
            done = run("-bind", "127.0.0.1:1", *words)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(f"did you mean {meant}?", done.stderr)
        for word in ("xyzzy", "s" * 100_000):
            self.assertNotIn("did you mean", run(word).stderr)


class Completion(unittest.TestCase):
    """A real shell completes each line after one Tab."""

    LINES = (("reb", "rebalance"), ("-bind m1:8091 user pas", "passwd"), ("role add", "add-users"),
             ("-user show -bind=m1:8091 role -database d grant r ReadD", "ReadData"),
             ("user create ann Monitor KapacitorC", "KapacitorConfigAPI"), ("user delete ann ReadD", "ReadD"),
             ("entropy ki", "kill-repair"), ("jobs pa", "pause"), ("help reb", "rebalance"), ("completion z", "zsh"),
             ("rebalance -max", "-max-moves"), ("clear-", "clear-full"),
             ("events -ac", "-action"), ("show -o=j", "-o=json"), ("show --auth-type j", "jwt"),
             ("-profile pr", "prod"), ("restore lat", "latest.meta"), ("-ca-file lat", "latest.meta"))

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "latest.meta").touch()
        (self.home / ".config/influxd-ctl").mkdir(parents=True)
        (self.home / ".config/influxd-ctl/profiles.toml").write_text("[prod]\n")

    def check(self, shell, setup):
        (self.home / "_influxd-ctl").write_text(run("completion", shell[0]).stdout)
        with Terminal(shell, {"HOME": os.fspath(self.home), "PATH": os.environ["PATH"], "TERM": "dumb"}) as terminal:
            terminal.send('cd; influxd-ctl() { printf "<%s>" "${@: -1}" end; }; ' + setup + "; influxd-ctl\n")
            terminal.expect("<end>")
            for line, completed in self.LINES:
                terminal.send(f"influxd-ctl {line}\t\n")
                self.assertIn(f"<{completed}><end>", terminal.expect("<end>"))

    def test_bash(self):
        self.check(["bash", "--norc", "-i"], "source ./_influxd-ctl")

    @unittest.skipIf(shutil.which("zsh") is None, "no zsh")
    def test_zsh_sourced(self):
        self.check(["zsh", "-f", "-i"], "autoload compinit; compinit -u -D; source ./_influxd-ctl")

    @unittest.skipIf(shutil.which("zsh") is None, "no zsh")
    def test_zsh_installed(self):
        self.check(["zsh", "-f", "-i"], "fpath=(~ $fpath); autoload compinit; compinit -u -D")

    def test_another_shell_is_refused(self):
        self.assertEqual(run("completion", "fish").returncode, 2)


if __name__ == "__main__":
    harness.main()
