#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A program written for the release builds against the installed library, runs, and reads the release's saved files."""
import os
import tempfile
import unittest
from pathlib import Path

from compat_kit import call_every_function, compile_client, harness, recorded, run, unpack
import wire


class ClientProgramTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        build = Path(harness.BIN).parent
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=build)))
        run("cmake", "--install", build, "--component", "client", "--prefix", "/usr",
            env={**os.environ, "DESTDIR": str(cls.root)})
        package, = cls.root.rglob("almanac.pc")
        cls.client = cls.root / "released_client"
        compile_client(cls.client, *run("pkg-config", "--cflags", "--libs", package).decode().split())

    def test_every_public_function(self):
        call_every_function(self.client)

    def test_saved_files_open_without_a_server(self):
        expected = recorded("state.json")
        output = run(self.client, "saved", unpack("client", self.root))
        source, group, server, encoded = output.split(b"\n", 3)
        self.assertEqual(source, b"disk")
        self.assertEqual(group.decode(), expected["identity"]["group_id"])
        self.assertEqual(server.decode(), expected["state"]["MetaNodes"][0]["Addr"])
        self.assertEqual(wire.decode_state(encoded), expected["state"])


if __name__ == "__main__":
    harness.main()
