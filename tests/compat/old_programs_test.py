#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The client libraries and the tools of the releases, as they were built then, work against today's servers."""
import json
import tempfile
import unittest
from pathlib import Path

from compat_kit import RELEASES, call_every_function, compile_client, harness, released, run, write_journal


class OldProgramsTest(unittest.TestCase):
    def test_libraries(self):
        for release in RELEASES:
            with self.subTest(release), tempfile.TemporaryDirectory(dir=Path(harness.BIN).parent) as folder:
                call_every_function(compile_client("released_client", released.prefix(release), folder))
                if release != released.FIRST:
                    client = compile_client("delta_client", released.prefix(release), folder)
                    write_journal(client, Path(folder, "saved"))

    def test_tools(self):
        for release in RELEASES:
            with self.subTest(release), harness.Cluster(3, settings=harness.QUICK) as cluster:
                cluster.bin_dir = released.programs(release)   # Only the tool is old.
                first, _, last = cluster.form().nodes
                cluster.write_one("db")

                def ctl(*words):
                    return run(Path(cluster.bin_dir, "influxd-ctl"), "-bind", first.http, *words).decode()
                for command in ("show", "show-shards", "health", "raft", "leases"):
                    json.loads(ctl(command, "-o", "json"))
                ctl("backup", "-strategy", "only-meta", Path(cluster.root, "backup"))
                is_from_0_4_on = RELEASES.index(release) >= RELEASES.index(released.LEVEL_7)
                self.assertEqual(sorted(file.suffix for file in Path(cluster.root, "backup").iterdir()),
                                 [".meta", ".sha256"] if is_from_0_4_on else [".meta"])
                if release != released.FIRST:
                    self.assertIn("database.create", ctl("events", "-database", "db"))
                    ctl("role", "create", "readers")
                    self.assertIn("readers", ctl("role", "list"))
                    healing = "Self-healing (heal-after): off" if is_from_0_4_on else "Self-healing: off"
                    self.assertIn(healing, ctl("jobs"))
                self.assertIn(last.http, ctl("show"))
                ctl("remove-meta", "-y", last.http)
                harness.wait_members([first], 2)


if __name__ == "__main__":
    harness.main()
