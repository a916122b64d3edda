# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""In an empty Debian 13, installs only the library as docs/client.md says, and runs that page's client against it.
Another project then gets the library with FetchContent, and finds its objects in the compiler's cache."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nspawn import INSTALL, PATH, harness, pc, run, scratch_root
from secured_cluster import shell_blocks

import fetch_content_test as fetching  # isort: skip

ROOT = shell_blocks.ROOT
PACKAGES, BUILD = shell_blocks.extract((ROOT / "docs/client.md").read_text(), "Install it from source")
WATCHER = (ROOT / "docs/client.md").read_text().partition("\n## Follow changes\n")[2]
TOOLCHAIN = ROOT / "build/try_on/toolchain"
CONSUMER = """cmake_minimum_required(VERSION 3.25)
project(consumer CXX)
find_package(almanac REQUIRED)
add_executable(consumer /usr/local/share/doc/libalmanac-dev/secure_client.cc)
target_compile_options(consumer PRIVATE -fno-exceptions)
target_link_libraries(consumer PRIVATE almanac::almanac)
"""


class ClientOnly(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="almanac-client-", dir="/tmp")))
        run("tar", "-C", cls.root, "-xf", run(ROOT / "scripts/base_root", "trixie").strip())
        shutil.copy("/etc/resolv.conf", cls.root / "etc")
        (cls.root / "etc/dpkg/dpkg.cfg.d/unsafe").write_text("force-unsafe-io\n")
        scratch_root.commit_copy(cls.root / "path/to/almanac")
        run(ROOT / "scripts/toolchain", TOOLCHAIN)
        parent = cls.root / TOOLCHAIN.parent.relative_to("/")
        parent.mkdir(parents=True, exist_ok=True)
        run("cp", "-a", TOOLCHAIN, parent)
        cls.shell(f"apt-get -q update\n{PACKAGES.commands}\n{INSTALL} ccache")

    @classmethod
    def shell(cls, script):
        """The build type None saves the time of the optimizer."""
        proxies = [f"{name}={value}" for name, value in os.environ.items() if name.endswith("_proxy")]
        return run("unshare", "--mount-proc", f"--root={cls.root}", "env", "-i", PATH, *proxies,
                   "DEBIAN_FRONTEND=noninteractive", "CMAKE_BUILD_TYPE=None", "CMAKE_CXX_COMPILER_LAUNCHER=ccache",
                   "CCACHE_DIR=/ccache", "bash", "-ec", f"PATH={TOOLCHAIN}/bin:$PATH\n{script}")

    def install(self, compiler):
        self.shell(f"rm -rf /almanac /consumer /usr/local/*; export CXX={compiler}\n{BUILD.commands}")

    def use(self, compiler):
        (self.root / "watch.cc").write_text(re.search(r"```cpp\n(.*?)```", WATCHER, re.S)[1])
        self.shell(compiler + re.search(r"`c\+\+( .*?)`", WATCHER)[1])
        (self.root / "CMakeLists.txt").write_text(CONSUMER)
        self.shell(f"CXX={compiler} cmake -B consumer; cmake --build consumer; consumer/consumer 2>&1 | grep usage:")
        output = self.root / "watch.log"
        with harness.Cluster(3) as cluster, output.open("w") as log:
            leader = cluster.form().leader()
            client = self.enterContext(subprocess.Popen(["chroot", self.root, "/watch", leader.http], stdout=log))
            self.addCleanup(client.kill)
            pc.wait_for("it prints its own database", lambda: "databases: 1" in output.read_text(), 60)
            leader.kill()
            pc.Writer([node for node in cluster.nodes if node is not leader]).write(
                harness.wire.encode_command(harness.wire.command("CreateDatabase", Name="other")))
            pc.wait_for("it prints the new leader's change", lambda: "databases: 2" in output.read_text(), 60)
            dead = subprocess.run(["chroot", self.root, "/watch", leader.http], capture_output=True, text=True)
            self.assertEqual(dead.returncode, 1)
            self.assertRegex(dead.stderr, f"(?m)^unavailable: .*{leader.http}")

    def test_1_gcc(self):
        """It comes first, so that no dependency of clang hides a package that the manual omits."""
        self.install("g++")
        self.use("g++")

    def test_2_fetch_content(self):
        """With the paths and the unity groups of the first test's build, only the project's two files are compiled."""
        fetching.write_consumer(self.root / "parent", self.root / "path/to/almanac",
                                "file:///path/to/almanac SOURCE_DIR /almanac BINARY_DIR /almanac/build "
                                "PATCH_COMMAND mkdir -p /almanac/build")  # The clone deletes that folder.
        statistics = self.shell("""apart=$(grep -rlF --include=*.cc 'PLANTED(' /almanac/src | paste -sd';')
            rm -rf /almanac /usr/local/*
            CXX=g++ cmake -S parent -B parent/build -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=32 \
              -DALMANAC_PLANTED_SOURCES="$apart"
            ccache --zero-stats; cmake --build parent/build -j 2; ccache --print-stats""")
        self.assertIn("fetched", fetching.names_after_the_example("chroot", self.root, "/parent/build/consumer"))
        self.assertRegex(statistics, r"(?m)^cache_miss\t2$")

    def test_3_clang(self):
        self.shell(f"""{INSTALL} clang-22
            printf '#!/bin/sh\\nexec clang++-22 --gcc-install-dir=%s -Qunused-arguments -L%s -Wl,-rpath,%s %s "$@"' \\
              "$(dirname "$(g++ -print-libgcc-file-name)")" {TOOLCHAIN}/gcc/lib {TOOLCHAIN}/gcc/lib \\
              "-Wl,-rpath-link,/usr/lib/$(uname -m)-linux-gnu" >/usr/bin/clang++
            chmod +x /usr/bin/clang++""")
        self.install("clang++")
        self.use("clang++")


if __name__ == "__main__":
    if reason := scratch_root.why_no_system():
        print("skipped: " + reason)
        sys.exit(77)
    harness.main()
