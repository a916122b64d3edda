#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The client library and the tool of the last release, as they were built then, work against today's servers."""
import json
import tempfile
import unittest
from pathlib import Path

from compat_kit import call_every_function, compile_client, harness, released, run, write_journal


class OldProgramsTest(unittest.TestCase):
    def test_library(self):
        prefix = released.prefix(released.LAST)
        with tempfile.TemporaryDirectory(dir=Path(harness.BIN).parent) as folder:
            call_every_function(compile_client("released_client", prefix, folder))
            write_journal(compile_client("delta_client", prefix, folder), Path(folder, "saved"))

    def test_tool(self):
        with harness.Cluster(3, settings=harness.QUICK) as cluster:
            cluster.bin_dir = released.programs(released.LAST)   # Only the tool is old.
            first, _, last = cluster.form().nodes
            cluster.write_one("db")

            def ctl(*words):
                return run(Path(cluster.bin_dir, "influxd-ctl"), "-bind", first.http, *words).decode()
            for command in ("show", "show-shards", "health", "raft", "leases"):
                json.loads(ctl(command, "-o", "json"))
            ctl("backup", "-strategy", "only-meta", Path(cluster.root, "backup"))
            self.assertEqual(sorted(file.suffix for file in Path(cluster.root, "backup").iterdir()),
                             [".meta", ".sha256"])
            self.assertIn("database.create", ctl("events", "-database", "db"))
            ctl("role", "create", "readers")
            self.assertIn("readers", ctl("role", "list"))
            self.assertIn("Self-healing (heal-after): off", ctl("jobs"))
            self.assertIn(last.http, ctl("show"))
            ctl("remove-meta", "-y", last.http)
            harness.wait_members([first], 2)


if __name__ == "__main__":
    harness.main()
