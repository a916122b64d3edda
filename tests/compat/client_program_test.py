#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Programs written for the last release build against the installed library, run, and read every release's files."""
import os
import tempfile
import unittest
from pathlib import Path

from compat_kit import (RELEASES, call_every_function, compile_client, harness, recorded, released, run, unpack,
                        write_journal)
import wire


class ClientProgramTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        build = Path(harness.BIN).parent
        cls.prefix = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=build)))
        run("cmake", "--install", build, "--component", "client", "--prefix", "/usr",
            env={**os.environ, "DESTDIR": str(cls.prefix)})
        cls.client = compile_client("released_client", cls.prefix, cls.prefix)

    def open_saved(self, release, name):
        """Returns the group, the first server and the metadata."""
        with tempfile.TemporaryDirectory(dir=self.prefix) as folder:
            source, group, server, encoded = run(self.client, "saved", unpack(release, name, folder)).split(b"\n", 3)
        self.assertEqual(source, b"disk")
        return group.decode(), server.decode(), wire.decode_state(encoded)

    def test_every_public_function(self):
        call_every_function(self.client)

    def test_deltas_and_origin(self):
        write_journal(compile_client("delta_client", self.prefix, self.prefix), self.prefix / "saved")

    def test_saved_files_open_without_a_server(self):
        for release in RELEASES:
            with self.subTest(release):
                expected = recorded(release, "state.json")
                self.assertEqual(self.open_saved(release, "client"), (
                    expected["identity"]["group_id"], expected["state"]["MetaNodes"][0]["Addr"], expected["state"]))

    def test_a_saved_journal_is_applied(self):
        for release in RELEASES:
            if release != released.FIRST:
                _, _, state = self.open_saved(release, "client_journal")
                self.assertEqual([entry["Name"] for entry in state["Databases"]], ["large", "in_journal"], release)


if __name__ == "__main__":
    harness.main()
