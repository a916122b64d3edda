#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Deletes in almanac-trial, which `./dev cluster` also runs. tests/docs/quick_start_test.py covers its commands."""
import os
import tempfile
import unittest
from pathlib import Path

import kit
from kit import data_node, harness, pc

import shell_blocks  # isort: skip


class Trial(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()), "trial")
        self.environment = {"PATH": f"{harness.BIN}:{os.environ['PATH']}", "HOME": self.folder.parent}
        self.addCleanup(self.trial, "stop")
        node = os.environ.get(data_node.VARIABLE) or f"{harness.BIN}/almanac-fake-data-node"
        self.trial("start", "-servers", "1", "-data", "2", "-influxd", node)

    def trial(self, *arguments):
        kit.run(kit.TESTS.parent / "packaging/almanac-trial", *arguments, "-dir", self.folder, env=self.environment)

    def ctl(self, *arguments):
        return kit.run("influxd-ctl", "-bind", "127.0.0.1:28091", *arguments, env=self.environment)

    def test_each_start_removes_orphaned_tombstones_also_from_an_edited_directory(self):
        config = self.folder / "data2/config"
        config.write_text(config.read_text().replace("data2/data", "data2/other [place]"))
        orphans = [self.folder / each / "db/rp/9/000000001-000000001.tombstone"
                   for each in ("data1/data", "data2/other [place]")]
        for orphan in orphans:
            orphan.parent.mkdir(parents=True)
            orphan.touch()
        self.trial("kill", "2")
        self.trial("start")
        self.assertEqual([orphan.exists() for orphan in orphans], [True, False])
        self.assertIn(f"removed {orphans[1]},", (self.folder / "data2/log").read_text())
        self.trial("restart", "1")
        self.assertFalse(orphans[0].exists())

    @unittest.skipUnless(data_node.real_program(), f"needs {data_node.VARIABLE}")
    def test_the_gateways_delete_a_time_range(self):
        clients = [kit.Client(f"127.0.0.{n}:28086") for n in (1, 2)]
        clients[0].write_points()
        pc.wait_for("status does not warn of gateways", lambda: "no-gateways" not in self.ctl("status", "-o", "json"))
        kit.assert_gateways_delete(self, clients[0], clients, self.ctl)


if __name__ == "__main__":
    shell_blocks.enter_private_network()
    harness.main()
