# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the static folders of a release contain."""
import json
import unittest
from pathlib import Path

import harness
from scratch_root import run

DIST, UNPACKED = Path(harness.ROOT, "build/dist"), Path(harness.ROOT, "build/static-test")
ARCHITECTURES = {"amd64": ("x86_64", "X86-64"), "arm64": ("aarch64", "AArch64")}
PARTS = ("meta", "ctl", "gateway")


def paths_in(package):
    return {line.split()[5][1:] for line in run("dpkg-deb", "--contents", package).splitlines() if line[0] != "d"}


class Files(unittest.TestCase):
    def test_every_file_has_its_checksum(self):
        checked = run("env", "-C", DIST, "sha256sum", "--check", "SHA256SUMS").replace(": OK", "").split()
        self.assertEqual({DIST / name for name in (*checked, "SHA256SUMS")}, set(filter(Path.is_file, DIST.rglob("*"))))

    def test_the_programs_need_no_library_and_keep_aslr(self):
        for architecture, (_, machine) in ARCHITECTURES.items():
            for part in PARTS:
                headers = run("readelf", "-hldW", UNPACKED / architecture / f"bin/influxd-{part}")
                self.assertNotRegex(headers, "INTERP|NEEDED|RWE")
                self.assertRegex(headers, rf"Type: +DYN.*\n +Machine:.*{machine}")

    def test_the_packages_have_the_paths_of_the_dynamic_ones(self):
        for architecture, (processor, _) in ARCHITECTURES.items():
            for part in PARTS:
                (dynamic,) = DIST.glob(f"almanac-{part}_*.deb")
                (static,) = DIST.glob(f"static/{architecture}/almanac-{part}_*_{architecture}.deb")
                (rpm,) = DIST.glob(f"static/{architecture}/almanac-{part}-*.{processor}.rpm")
                expected = paths_in(dynamic) | {f"/usr/share/doc/almanac-{part}/{name}"
                                                for name in ("sbom.cdx.json", "THIRD_PARTY_LIBRARIES.txt")}
                self.assertEqual(paths_in(static), expected)
                self.assertLessEqual(expected, set(run("rpm", "-qlp", rpm).split()))
                self.assertNotIn("lib", run("dpkg-deb", "--field", static, "Depends"))

    def test_each_library_has_its_version_its_licence_and_for_the_lgpl_its_source(self):
        for architecture in ARCHITECTURES:
            sbom = json.loads((DIST / "static" / architecture / "sbom.cdx.json").read_text())
            libraries = {each["name"]: each for each in sbom["components"] if each["type"] == "library"}
            linked = {each["ref"]: each["dependsOn"] for each in sbom["dependencies"]}
            self.assertEqual(set(linked["influxd-meta"]),
                             {libraries[name]["purl"] for name in libraries.keys() - {"expat", "re2", "abseil"}})
            self.assertIn(libraries["re2"]["purl"], linked["influxd-gateway"])
            self.assertIn(libraries["expat"]["purl"], linked["influxd-ctl"])
            self.assertNotIn(libraries["raft"]["purl"], linked["influxd-gateway"])
            program = (UNPACKED / architecture / "bin/influxd-meta").read_bytes()
            self.assertTrue(libraries["openssl"]["version"].encode() + b"\0" in program)
            self.assertRegex(libraries["openssl"]["purl"], "^pkg:deb/debian/openssl@.*distro=debian-13$")
            self.assertGreaterEqual([int(part) for part in libraries["openssl"]["version"].split(".")], [3, 5, 9])
            texts = "".join(path.read_text() for path in UNPACKED.glob(f"{architecture}/share/doc/almanac-meta/*.txt"))
            self.assertTrue("GNU LESSER GENERAL PUBLIC LICENSE" in texts)
            for name, library in libraries.items():
                self.assertTrue(f"==== {name} {library['version']} " in texts, name)
            for name in ("glibc", "libxcrypt"):
                version = libraries[name]["version"].rpartition(":")[2]
                self.assertTrue((DIST / f"static/sources/{name}_{version}.dsc").exists(), name)


if __name__ == "__main__":
    harness.main()
