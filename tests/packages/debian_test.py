#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The Debian packages, alone and beside a stand-in for the reference's package, which owns three of the same paths."""
import os
import platform
import re
import stat
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import scratch_root  # noqa: E402
from scratch_root import CONFIG  # noqa: E402

SHARED = ("usr/bin/influxd-meta", "usr/bin/influxd-ctl", CONFIG)
DATA_NODE = ("usr/bin/influxd", "etc/influxdb/influxdb.conf")
OURS = ("almanac-meta", "almanac-ctl", "almanac-gateway")
NOGROUP = 65534


def reference_files(version):
    return {path: f"# {path} of the reference {version}\n" for path in SHARED + DATA_NODE}


def encoded(files):
    return {path: text.encode() for path, text in files.items()}


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="almanac-debian-")))
        cls.ours = scratch_root.build_almanac(harness.BIN, cls.folder)
        cls.reference = {version: scratch_root.build_stand_in(cls.folder, reference_files(version), version=version)
                         for version in ("1", "2")}

    def setUp(self):
        self.root = scratch_root.Root(self.folder / self.id())

    def assert_both_are_installed(self, version):
        files = self.root.files()
        for path in DATA_NODE:
            self.assertEqual(files[path].decode(), reference_files(version)[path])
        self.assertIn("C++23", scratch_root.run(self.root.path / "usr/bin/influxd-meta", "version"))
        self.assertIn("restore", scratch_root.run(self.root.path / "usr/bin/influxd-ctl", "help"))
        self.assertEqual(self.root.dpkg("--get-selections").split(),
                         ["almanac-ctl", "install", "almanac-gateway", "install", "almanac-meta", "install",
                          "influxdb-cluster", "install"])

    def test_alone_they_ship_everything_and_run_a_cluster(self):
        self.root.dpkg("-i", *self.ours)
        path = self.root.path
        self.assertRegex((path / "etc/passwd").read_text(), "^influxdb:")
        self.assertEqual(stat.S_IMODE((path / CONFIG).stat().st_mode), 0o640)
        source = Path(harness.ROOT)
        for page in source.glob("docs/**/*.md"):
            self.assertTrue((path / "usr/share/doc/almanac-meta" / page.relative_to(source / "docs")).is_file(), page)
        for proto in source.glob("proto/almanac/*.proto"):
            self.assertTrue((path / "usr/share/almanac/proto/almanac" / proto.name).is_file(), proto)
        for name in ("alerts.yml", "dashboard.json"):
            self.assertEqual((path / "usr/share/almanac/monitoring" / name).read_text(),
                             (source / "deploy/monitoring" / name).read_text())
        self.assertIn("openapi:", (path / "usr/share/almanac/openapi_admin.yaml").read_text())
        self.assertRegex((path / "usr/share/doc/almanac-meta/THIRD_PARTY_CRATES.txt").read_text(),
                         r"(?s)==== bytes .*Permission is hereby granted.*==== raft ")
        with pc.Cluster(os.fspath(path / "usr/bin"), root=os.fspath(path / "cluster")) as cluster:
            cluster.form()
            pc.Writer(cluster.nodes).write(harness.create("packaged"))
            self.assertIn("packaged", harness.names_in(harness.state_of(cluster.leader())))
        (path / "var/lib/influxdb/meta/node.json").write_text("state")
        self.root.dpkg("--purge", *OURS)
        self.assertEqual((path / "var/lib/influxdb/meta/node.json").read_text(), "state")
        self.assertEqual((path / "var/lib/dpkg/diversions").read_text(), "")

    def test_the_programs_start_with_the_libraries_of_the_system_instead_of_the_compilers(self):
        self.root.dpkg("-i", *self.ours)
        libraries = f"LD_LIBRARY_PATH=/usr/lib/{platform.machine()}-linux-gnu"
        for program in ("influxd-meta", "influxd-ctl", "influxd-gateway"):
            path = self.root.path / "usr/bin" / program
            self.assertIn("almanac", scratch_root.run("env", libraries, path, "version"))

    def groups_of_our_files(self):
        return {(self.root.path / path).stat().st_gid for path in (CONFIG, "var/lib/influxdb", "var/lib/influxdb/meta")}

    @unittest.skipUnless(os.geteuid() == 0, "fakeroot does not change a file's group")
    def test_the_files_get_the_group_of_the_unit_whatever_accounts_exist(self):
        """Debian's influxdb leaves the first pair."""
        user, group = f"influxdb:x:101:{NOGROUP}::/var/lib/influxdb:/usr/sbin/nologin\n", "influxdb:x:102:influxdb\n"
        for number, (users, groups) in enumerate(((user, group), (user, ""), ("", group))):
            with self.subTest(users + groups):
                self.root = scratch_root.Root(self.folder / f"accounts{number}")
                (self.root.path / "etc/passwd").write_text(users)
                (self.root.path / "etc/group").write_text(groups)
                self.root.dpkg("-i", *self.ours)
                gid = re.search(r"(?m)^influxdb:x:(\d+)", (self.root.path / "etc/group").read_text())[1]
                self.assertEqual(self.groups_of_our_files(), {int(gid)})

    @unittest.skipUnless(os.geteuid() == 0, "fakeroot does not change a file's group")
    def test_an_upgrade_corrects_only_the_group_nogroup(self):
        self.root.dpkg("-i", *self.ours)
        (right,) = self.groups_of_our_files()
        for before, after in ((NOGROUP, right), (4242, 4242)):
            for path in (CONFIG, "var/lib/influxdb", "var/lib/influxdb/meta"):
                os.chown(self.root.path / path, -1, before)
            output = self.root.dpkg("-i", *self.ours)
            self.assertEqual((self.groups_of_our_files(), "replace any secrets" in output), ({after}, before != after))

    def test_after_the_reference(self):
        self.root.dpkg("-i", self.reference["1"])
        (self.root.path / CONFIG).write_text("# edited by the operator\n")
        before = self.root.files()
        for _ in ("install", "upgrade"):
            self.root.dpkg("-i", *self.ours)
            self.assert_both_are_installed("1")
            self.assertEqual(self.root.files()[CONFIG], before[CONFIG])
        (self.root.path / CONFIG).write_text("# edited for Almanac\n")
        self.root.dpkg("--remove", *OURS)
        self.assertEqual(self.root.files(), {**before, CONFIG + ".almanac": b"# edited for Almanac\n"})
        self.root.dpkg("--purge", *OURS)
        self.assertEqual(self.root.files(), before)

    def test_before_the_reference_and_its_upgrade(self):
        self.root.dpkg("-i", *self.ours)
        configuration = self.root.files()[CONFIG]
        for version in ("1", "2"):
            self.root.dpkg("-i", self.reference[version])
            self.assert_both_are_installed(version)
            self.assertEqual(self.root.files()[CONFIG], configuration)
        self.root.dpkg("--purge", *OURS)
        self.assertEqual(self.root.files(), encoded(reference_files("2")))

    def test_purging_the_reference_keeps_our_configuration(self):
        self.root.dpkg("-i", self.reference["1"])
        self.root.dpkg("-i", *self.ours)
        before = self.root.files()
        self.root.dpkg("--purge", "influxdb-cluster")
        for path in SHARED:
            self.assertEqual(self.root.files()[path], before[path])

    def test_an_upgrade_from_the_package_that_owned_the_configuration(self):
        old = {"usr/bin/influxd-meta": "# old\n", CONFIG: "# old\n"}
        self.root.dpkg("-i", scratch_root.build_stand_in(self.folder, old, "almanac-meta", "0.0.1"))
        (self.root.path / CONFIG).write_text("# edited by the operator\n")
        self.root.dpkg("-i", *self.ours)
        self.assertEqual([path for path in self.root.files() if path.endswith(".reference")], [])
        self.root.dpkg("-i", self.reference["1"])
        self.assert_both_are_installed("1")
        self.assertEqual(self.root.files()[CONFIG], b"# edited by the operator\n")

    def test_a_purge_after_that_upgrade_keeps_the_configuration(self):
        old = {"usr/bin/influxd-meta": "# old\n", CONFIG: "# old\n"}
        self.root.dpkg("-i", scratch_root.build_stand_in(self.folder, old, "almanac-meta", "0.0.1"))
        self.root.dpkg("-i", *self.ours)
        self.root.dpkg("--purge", *OURS)
        self.assertEqual(self.root.files(), {CONFIG: b"# old\n"})


if __name__ == "__main__":
    harness.main()
