#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Builds packaging/Containerfile from source, with no build option, and runs a server from the image.

No image is pulled. An empty Debian 12, and this machine's micromamba and Rust, stand in for the three public images,
with their files at the same paths. The compiler's cache stays in ~/.cache/almanac-image."""
import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

import podman
from podman import harness, pc, scratch_root
from scratch_root import run

ROOT = Path(harness.ROOT)
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "almanac-image"
#: Debian's place for a site's own authorities. The downloads need them if a proxy intercepts TLS.
AUTHORITIES = Path("/usr/local/share/ca-certificates")
#: Only the Containerfile runs it. Its name here makes it an input of this test's recorded result.
TOOLCHAIN = "scripts/toolchain"


def public_image(name):
    return re.search(rf"docker\.io/\w+/{name}:\S+", (ROOT / "packaging/Containerfile").read_text())[0]


class SourceImage(unittest.TestCase):
    def stand_in(self, name, source, destination):
        archive = self.podman.folder / "stand-in.tar"
        run("tar", "-C", source.parent, f"--transform=s,^[^/]*,{destination},S", "-cf", archive, source.name)
        self.podman.call("import", "--quiet", archive, public_image(name))
        archive.unlink()

    def build(self):
        base = run(ROOT / "scripts/base_root", "bookworm").strip()
        self.podman.call("import", "--quiet", base, public_image("debian"))
        self.stand_in("micromamba", Path(shutil.which("micromamba")).resolve(), "bin/micromamba")
        self.stand_in("rust", Path(run("rustc", "--print", "sysroot").strip()), "usr/local/rustup/toolchains/current")
        CACHE.mkdir(parents=True, exist_ok=True)
        volumes = [f"--volume={AUTHORITIES}:{AUTHORITIES}:ro"] if AUTHORITIES.is_dir() else []
        # Podman keeps cache mounts in TMPDIR. With a cold cache, the compilers must not starve the other tests.
        subprocess.run(["nice", "env", f"TMPDIR={CACHE}", *self.podman.command, *podman.BUILD, *volumes, ROOT],
                       check=True)

    def test_the_image_builds_and_serves(self):
        self.podman = self.enterContext(podman.Podman())
        self.build()
        insecure = {"INFLUXDB_META_ALLOW_INSECURE": "true", "INFLUXDB_HOSTNAME": "localhost"}
        run(*self.podman.run_command("meta", ["-single-server"], environment=insecure, options=["--detach"]))
        pc.wait_for("the server is healthy",
                    lambda: self.podman.execute("meta", "influxd-ctl", "health").returncode == 0, 60, 0.2)
        version = re.search(r"project\(almanac VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        for program in ("influxd-meta", "influxd-ctl", "influxd-gateway"):
            self.assertIn(version, self.podman.execute("meta", program, "version").stdout)


if __name__ == "__main__":
    if reason := scratch_root.why_no_system("podman", "runc", "micromamba"):
        print("skipped: " + reason)
        sys.exit(77)
    harness.main()
