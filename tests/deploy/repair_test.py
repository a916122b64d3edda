#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Which files influxd-repair removes. tests/data_nodes/disks/power_cut_test.py runs it after real power cuts."""
import json
import mmap
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "deploy/helm/almanac/files/repair.sh"
FIRST_LOG = "L0-00000001.tsl"


class Case(unittest.TestCase):
    command = [SCRIPT, "node.conf"]

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix='a "b" \\ [*] é ')))
        self.variables = {"INFLUXDB_META_DIR": f"{self.root}/meta", "INFLUXDB_DATA_DIR": f"{self.root}/data"}

    def put(self, name, content=b""):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return path

    def partition(self, place="db/rp/1/index/0", manifest=b"", files=(FIRST_LOG,)):
        for name in files:
            self.put(f"data/{place}/{name}", b"series")
        return self.put(f"data/{place}/MANIFEST", manifest)

    def program(self, name, script):
        self.put(f"bin/{name}", f"#!/bin/sh\n{script}\n".encode()).chmod(0o755)

    def assert_removes(self, *paths):
        """The script succeeds, logs these files, and changes no other. Returns its log."""
        def contents():
            return {path: path.read_bytes() for path in self.root.rglob("*") if path.is_file()}
        kept = {path: content for path, content in contents().items() if path not in paths}
        log = subprocess.run(self.command, env={"PATH": f"{self.root}/bin:/usr/bin:/bin", **self.variables},
                             capture_output=True, encoding="utf-8", timeout=60, check=True).stderr
        self.assertEqual(contents(), kept)
        self.assertEqual(log.count(": removed "), len(paths), log)
        for path in paths:
            self.assertIn(f"removed {path},", log)
        return log


class Rules:
    def test_it_removes_files_that_are_empty_or_all_zero(self):
        for content in (b"", bytes(70000)):
            self.assert_removes(self.partition(manifest=content), self.put("meta/client.json", content))

    def test_it_keeps_files_with_any_other_byte(self):
        for content in (b"{}", b"\n", b" ", b"\xff", b"{" + bytes(9), bytes(70000) + b"\n"):
            self.partition(manifest=content)
            self.put("meta/client.json", content)
            self.assertEqual(self.assert_removes(), "")

    def test_it_keeps_all_other_empty_files(self):
        for name in ("meta/node.json", "data/db/rp/1/fields.idx", "data/db/rp/1/MANIFEST", "data/client.json"):
            self.put(name)
        self.partition("db/rp/1/index/0.saved")
        self.partition("db/rp/1/index.saved/0")
        self.assertEqual(self.assert_removes(), "")

    def test_it_removes_the_tombstones_whose_data_file_is_gone(self):
        for name in ("1/000000001-000000002.tsm", "1/000000002-000000001.tsm", "1/000000002-000000001.tombstone",
                     "2/000000001-000000001.tsm"):
            self.put(f"data/db/rp/{name}", b"content")
        self.assert_removes(*(self.put(f"data/{shard}/000000001-000000001.tombstone", b"ranges")
                              for shard in ("db/rp/1", "db/rp/30", ".a/-r/4", "a b\n*/[x]/5")))

    def test_a_temporary_or_corrupt_data_file_keeps_no_tombstones(self):
        """The node loads neither, and can give its next file that name."""
        for suffix in ("tmp", "bad"):
            self.put(f"data/db/rp/1/000000001-000000001.tsm.{suffix}", b"points")
            log = self.assert_removes(self.put("data/db/rp/1/000000001-000000001.tombstone", b"ranges"))
            self.assertEqual("deleted points" in log, suffix == "bad", log)

    def test_a_data_file_that_is_unreachable_or_empty_keeps_its_tombstones(self):
        self.put("data/db/rp/1/000000001-000000001.tombstone", b"ranges").with_suffix(".tsm").symlink_to("unmounted")
        self.put("data/db/rp/1/000000002-000000001.tombstone", b"ranges").with_suffix(".tsm").touch()
        self.assertEqual(self.assert_removes(), "")

    def test_it_keeps_tombstones_outside_a_shard_and_other_files_within(self):
        for folder in ("db", "db/rp", "db/rp/1.saved", "db/rp/1/1.tmp", "db/rp/1/index", "db/_series/00"):
            self.put(f"data/{folder}/000000001-000000001.tombstone", b"ranges")
        for name in ("1-1.tombstone.tmp", "1-1.tombstone.saved", "tombstone123", "2-1.tombstone/file"):
            self.put(f"data/db/rp/1/{name}", b"ranges")
        self.assertEqual(self.assert_removes(), "")

    def test_a_new_node_has_nothing_to_repair(self):
        self.assertEqual(self.assert_removes(), "")

    def test_any_name_of_a_database_works(self):
        self.assert_removes(*(self.partition(f"{name}/{name}/1/index/12") for name in (".a", "-r", "a b\n*", "$(x)")))

    def test_a_temporary_manifest_is_no_obstacle(self):
        self.assert_removes(self.partition(files=(FIRST_LOG, "MANIFEST123")))

    def test_an_index_with_other_files_is_left_to_buildtsi(self):
        cases = ((), ("L0-00000002.tsl",), (FIRST_LOG, "L0-00000002.tsl"), (FIRST_LOG, "L1-00000001.tsi"))
        for shard, files in enumerate(cases):
            self.partition(f"db/rp/{shard}/index/0")
            self.partition(f"db/rp/{shard}/index/1", files=files)
        log = self.assert_removes(self.partition("db/rp/9/index/0"))
        self.assertEqual(log.count("influx_inspect buildtsi"), len(cases))

    def test_it_changes_nothing_beside_a_running_node(self):
        blank = self.partition(), self.put("meta/client.json"), self.put("data/db/rp/1/1-1.tombstone")
        with self.put("data/db/_series/00/0000", b"x").open("r+b") as file, mmap.mmap(file.fileno(), 0):
            self.assertIn("stop the data node first", self.assert_removes())
        self.assert_removes(*blank)


class InAContainer(Rules, Case):
    """start.sh runs the script with only the programs that it has supplied."""

    @classmethod
    def setUpClass(cls):
        folder, start = cls.enterClassContext(tempfile.TemporaryDirectory()), SCRIPT.with_name("start.sh")
        subprocess.run([start, "supply", folder], timeout=60, check=True)
        cls.command = [f"{folder}/ld.so", "--library-path", folder, f"{folder}/bash", start, "run", folder, "true"]


class OnAHost(Rules, Case):
    def test_a_file_that_cannot_be_read_or_removed_stays_and_prevents_no_start(self):
        self.partition()
        for name in ("tr", "rm"):
            self.program(name, "exit 1")
            self.assert_removes()
            (self.root / "bin" / name).unlink()

    def test_the_node_names_its_directories(self):
        meta, data = (json.dumps(path, ensure_ascii=False) for path in self.variables.values())
        self.variables = {}
        self.program("influxd", f"""[ "$*" = "config -config node.conf" ] && cat <<'END'
[meta]\n  dir = {meta}\n\n[data]\n  dir = {data}\n  wal-dir = "wal"\n\n[hinted-handoff]\n  dir = "hh"\nEND""")
        self.assert_removes(self.partition(), self.put("meta/client.json"))

    def test_an_invalid_configuration_prevents_no_start_and_is_not_quoted(self):
        self.variables = {}
        self.program("influxd", "echo secret; echo secret >&2; exit 1")
        log = self.assert_removes()
        self.assertIn("nothing was checked", log)
        self.assertNotIn("secret", log)


if __name__ == "__main__":
    unittest.main()
