#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A project outside the checkout gets the client library with FetchContent from a local git URL."""
import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
from scratch_root import commit_copy, run  # noqa: E402

CONSUMER = """cmake_minimum_required(VERSION 3.25)
project(consumer CXX)
list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR})
include(FetchContent)
FetchContent_Declare(almanac GIT_REPOSITORY %s GIT_TAG main)
FetchContent_MakeAvailable(almanac)
add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE almanac::almanac)
set_target_properties(consumer PROPERTIES CXX_STANDARD 17)
add_library(unrelated OBJECT unrelated.cc)
"""
SERVER_LIBRARIES = ("ZLIB", "tomlplusplus", "prometheus-cpp", "mimalloc", "Protobuf", "GTest", "rapidcheck")


def write_consumer(consumer, repository, source):
    """`source` is the URL of the repository, with any other options for FetchContent."""
    consumer.mkdir()
    (consumer / "CMakeLists.txt").write_text(CONSUMER % source)
    (consumer / "dependencies.cmake").write_text('message(FATAL_ERROR "the parent\'s module was included")')
    (consumer / "unrelated.cc").touch()
    shutil.copy(repository / "apps/almanac_example/main.cc", consumer)


def names_after_the_example(*command):
    """Lets the example create the database `fetched` in a new cluster."""
    with harness.Cluster(1) as cluster:
        node = cluster.nodes[0].start(args=("-single-server",), wait=False)
        pc.wait_for("it is ready", lambda: pc.request(node.http, "GET", "/ready")[0] == 200)
        run(*command, "-servers", node.http, "create", "fetched")
        return harness.names_in(harness.state_of(node))


def configure(folder):
    """Returns the build directory."""
    repository, consumer = folder / "almanac", folder / "consumer"
    commit_copy(repository)
    write_consumer(consumer, repository, repository.as_uri())
    run("cmake", "-S", consumer, "-B", folder / "build", "-G", "Ninja", "-DCMAKE_CXX_FLAGS=-O0",
        "-DCMAKE_UNITY_BUILD=ON", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON",
        *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in SERVER_LIBRARIES))
    return folder / "build"


class Configure(unittest.TestCase):
    def test_only_the_library_is_added_and_the_parent_keeps_its_flags(self):
        build = configure(Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-fetch-"))))
        rules = (build / "build.ninja").read_text()
        for unwanted in ("cargo build", "-Werror", "_test", "influxd-meta", "almanac_server", "almanac_http_server"):
            self.assertFalse(unwanted in rules, unwanted)
        self.assertNotIn("CARGO", (build / "CMakeCache.txt").read_text())
        commands = [entry["command"].split() for entry in json.loads((build / "compile_commands.json").read_text())]
        (unrelated,) = [command for command in commands if "unrelated.dir" in command[-1]]
        self.assertEqual(unrelated[1:unrelated.index("-o")], ["-O0"])
        (consumer,) = [command for command in commands if "consumer.dir" in command[-1]]
        # CMake names no standard if the compiler's default is the right one.
        macros = subprocess.check_output([*consumer[:consumer.index("-o")], "-dM", "-E", "-xc++", "/dev/null"])
        self.assertIn(b"#define __cplusplus 202002L", macros.splitlines())
        run("cmake", "--install", build, "--prefix", build / "installed")
        self.assertFalse((build / "installed").exists())
        run("cmake", build, "-DALMANAC_INSTALL=ON")
        self.assertIn("almanac.pc", (build / "_deps/almanac-build/cmake_install.cmake").read_text())

    def test_a_plain_configure_needs_only_the_librarys_dependencies(self):
        build = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-client-")))
        run("cmake", "-S", harness.ROOT, "-B", build, "-DALMANAC_CLIENT_ONLY=ON",
            *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in SERVER_LIBRARIES))
        self.assertNotIn("CARGO", (build / "CMakeCache.txt").read_text())
        self.assertIn("almanac.pc", (build / "cmake_install.cmake").read_text())


class Build(unittest.TestCase):
    def test_the_example_builds_and_creates_a_database(self):
        build = configure(Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-fetch-"))))
        run("cmake", "--build", build, "-j", "2", timeout=pc.patiently(1100))
        self.assertIn("fetched", names_after_the_example(build / "consumer"))


if __name__ == "__main__":
    harness.main()
