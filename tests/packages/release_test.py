# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""scripts/release, with small stand-ins for the packages. debian_test.py checks the real ones."""
import json
import re
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = re.search(r"project\(almanac VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
ARCHITECTURE = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
FILES = {"almanac-meta": "bin/influxd-meta", "almanac-ctl": "bin/influxd-ctl", "libalmanac-dev": "lib/libalmanac.a",
         "almanac-gateway": "bin/influxd-gateway"}


class Release(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.packages, self.folder = self.work / "packages", self.work / "the release"
        self.packages.mkdir()
        for package in FILES:
            self.pack(package, VERSION)

    def pack(self, package, version):
        tree = self.work / "trees" / f"{package}-{version}"
        for path, text in (("usr/" + FILES[package], version), ("DEBIAN/control", (
                f"Package: {package}\nVersion: {version}\nArchitecture: {ARCHITECTURE}\n"
                "Maintainer: The Almanac Authors\nDescription: a stand-in\n"))):
            (tree / path).parent.mkdir(parents=True)
            (tree / path).parent.chmod(0o755)
            (tree / path).write_text(text)
        subprocess.run(["dpkg-deb", "--build", tree, self.packages], check=True, capture_output=True)

    def release(self, *options):
        return subprocess.run([ROOT / "scripts/release", *options, self.packages, self.folder],
                              capture_output=True, text=True)

    def test_the_folder_has_this_version_of_everything_with_its_checksum(self):
        self.pack("almanac-meta", "0.0.1")
        (self.work / "site").mkdir()
        (self.work / "site/index.html").touch()
        self.assertEqual(self.release("--site", self.work / "site").stderr, "")
        manual = f"almanac-manual-{VERSION}"
        with tarfile.open(self.folder / f"{manual}.tar.gz") as archive:
            self.assertIn(f"{manual}/index.html", archive.getnames())
        name = f"almanac-{VERSION}-linux-{ARCHITECTURE}"
        (chart,) = self.folder.glob("*.tgz")
        collection = f"almanac-cluster-{VERSION}.tar.gz"
        files = {chart.name, collection, name + ".tar.gz", manual + ".tar.gz",
                 *(f"{package}_{VERSION}_{ARCHITECTURE}.deb" for package in FILES)}
        self.assertEqual({path.name for path in self.folder.iterdir()}, files | {"SHA256SUMS"})
        checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=self.folder, text=True)
        self.assertEqual(set(checked.splitlines()), {f"{file}: OK" for file in files})
        with tarfile.open(self.folder / f"{name}.tar.gz") as archive:
            for path in FILES.values():
                self.assertEqual(archive.extractfile(f"{name}/{path}").read().decode(), VERSION)
        with tarfile.open(self.folder / collection) as archive:
            self.assertEqual(json.load(archive.extractfile("MANIFEST.json"))["collection_info"]["version"], VERSION)
            self.assertIn("playbooks/site.yml", archive.getnames())
        with tarfile.open(chart) as archive:
            for path in ("Chart.yaml", "values.yaml", "files/alerts.yml"):
                self.assertTrue(archive.getmember("almanac/" + path).isfile(), path)

    def test_a_missing_package_leaves_nothing(self):
        next(self.packages.glob("almanac-ctl_*")).unlink()
        self.assertIn("is missing; run ./dev package", self.release().stderr)
        self.assertEqual({path.name for path in self.work.iterdir()}, {"packages", "trees"})

    def test_an_existing_folder_is_left_alone(self):
        self.folder.mkdir()
        done = self.release()
        self.assertEqual((done.returncode, list(self.folder.iterdir())), (1, []))
        self.assertIn("exists", done.stderr)


if __name__ == "__main__":
    unittest.main()
