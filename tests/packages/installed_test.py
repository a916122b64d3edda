#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What `cmake --install` lays down, in a directory that no path of ours leads to: everything is there, the headers stand
alone, and a program finds the client library by find_package and by pkg-config, builds, and talks to a server."""
import gzip
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "cluster"))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "docs"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import shell_blocks  # noqa: E402

SETTINGS = {}
WARNINGS = ["-std=c++20", "-Wall", "-Wextra", "-Wpedantic", "-Werror"]
CONSUMER = """cmake_minimum_required(VERSION 3.25)
project(consumer CXX)
set(CMAKE_CXX_EXTENSIONS OFF)
find_package(almanac 0.1 REQUIRED)
add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE almanac::almanac)
"""


def run(*command, **more):
    done = subprocess.run(command, capture_output=True, text=True, **more)
    if done.returncode != 0:
        raise AssertionError("%s\n%s%s" % (" ".join(command), done.stdout[-4000:], done.stderr[-4000:]))
    return done.stdout


def install(prefix, libraries):
    """Into a directory of its own, as if to `prefix` on another machine. `libraries`: the directory for those."""
    root = tempfile.mkdtemp(prefix="installed-", dir=os.path.join(SETTINGS["build"]))
    run(SETTINGS["cmake"], "--install", SETTINGS["build"], "--prefix", prefix, env={**os.environ, "DESTDIR": root})
    return root, os.path.join(root, prefix.lstrip("/")), libraries


class Installed(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with open(os.path.join(SETTINGS["build"], "CMakeCache.txt"), encoding="utf-8") as f:
            cache = dict(re.findall(r"^(\w+):\w+=(.*)$", f.read(), re.M))
        cls.root, cls.usr, cls.libraries = install("/opt/there", cache["CMAKE_INSTALL_LIBDIR"])

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.root)

    def path(self, *parts):
        return os.path.join(self.usr, *parts)

    def test_everything_is_there(self):
        lib = self.libraries
        for path in ("bin/influxd-meta", "bin/influxd-ctl", "bin/influxd_ctl", "lib/systemd/system/influxd-meta.service",
                     "lib/systemd/system/influxd-backup.timer", "bin/influxd-gateway", "libexec/almanac/gateway-redirect",
                     "lib/systemd/system/influxd-gateway-redirect.service", "bin/almanac-trial",
                     "libexec/almanac/gateway-refusal", "lib/systemd/system/influxd-gateway-refusal.socket",
                     "lib/systemd/system/influxd-gateway-refusal@.service",
                     "lib/systemd/system/influxd-gateway-guard.service",
                     "share/man/man8/influxd-meta.8.gz", "share/man/man1/influxd-ctl.1.gz",
                     "share/man/man1/influxd_ctl.1.gz", "share/bash-completion/completions/influxd-ctl",
                     "share/bash-completion/completions/influxd_ctl", "share/zsh/vendor-completions/_influxd-ctl",
                     lib + "/libalmanac.a", lib + "/pkgconfig/almanac.pc", lib + "/cmake/almanac/almanac-config.cmake",
                     lib + "/cmake/almanac/almanac-config-version.cmake", "include/almanac/meta_client.h",
                     "share/doc/libalmanac-dev/main.cc", "share/doc/almanac-meta/copyright",
                     "share/doc/almanac-meta/migrate.md", "share/doc/almanac-meta/THIRD_PARTY_CRATES.txt",
                     "share/almanac/proto/almanac/command.proto", "share/almanac/openapi.yaml",
                     "share/almanac/examples/influxdb.conf", "share/almanac/examples/influxdb.service",
                     "share/almanac/examples/firewall/close-port", "lib/systemd/system/almanac-saved-rules.service",
                     "share/almanac/examples/haproxy.cfg", "share/almanac/examples/influxd-repair",
                     "share/almanac/examples/haproxy-drop-in.conf", "share/almanac/examples/almanac-haproxy",
                     "libexec/almanac/influxd-repair", "lib/systemd/system/influxd-repair.service",
                     "lib/systemd/system/influxdb.service.d/almanac-repair.conf",
                     "share/almanac/monitoring/alerts.yml", "share/almanac/monitoring/dashboard.json"):
            self.assertTrue(os.path.getsize(self.path(path)) > 0, path)
        configuration = self.path("etc/influxdb/influxdb-meta.conf")
        self.assertEqual(stat.S_IMODE(os.stat(configuration).st_mode), 0o640)
        with open(os.path.join(harness.ROOT, "conf", "influxd-meta.conf"), encoding="utf-8") as ours, \
                open(configuration, encoding="utf-8") as theirs:
            self.assertEqual(theirs.read(), ours.read())
        for page in ("man8/influxd-meta.8.gz", "man1/influxd_ctl.1.gz"):
            with gzip.open(self.path("share/man", page), "rt", encoding="utf-8") as f:
                self.assertIn(".TH", f.read())
        self.assertIn("Usage: influxd_ctl ", run(self.path("bin/influxd_ctl"), "--help"))

    def test_the_documents_of_a_package_cite_only_its_files(self):
        documents = Path(self.path("share/doc"))
        for folder in documents.iterdir():
            cited = [folder / name for name in re.findall(r"\S+\.(?:md|txt)|LICENSE", (folder / "NOTICE").read_text())]
            for page in folder.rglob("*.md"):
                cited += [page.parent / name for name in re.findall(r"\]\(([^\s:#)]+)[#)]", page.read_text())]
            files = {path.resolve() for path in folder.rglob("*")}
            self.assertEqual([path for path in cited if path.resolve() not in files], [])
        self.assertIn("[Changelog](CHANGELOG.md)", (documents / "almanac-meta/README.md").read_text())
        self.assertIn("](gateway_setup.md", (documents / "almanac-gateway/gateway.md").read_text())
        self.assertIn("(full manual: *Recover the meta servers*)", (documents / "libalmanac-dev/client.md").read_text())

    def test_units_set_their_variables_and_let_glibc_fall_back_to_older_calls(self):
        for unit in Path(self.usr).rglob("*.service"):
            text = unit.read_text()
            used = re.findall(r"\$\{?([A-Z_]+)", " ".join(re.findall(r"(?m)^Exec.*", text)))
            defined = re.findall(r"(\w+)=", " ".join(re.findall(r"(?m)^Environment=(.*)", text)))
            self.assertLessEqual(set(used), {"MAINPID", *defined}, unit.name)
            self.assertEqual("SystemCallFilter=" in text, "SystemCallErrorNumber=ENOSYS" in text, unit.name)

    def test_the_gateways_manual_page_has_every_command_and_flag(self):
        with gzip.open(self.path("share/man/man8/influxd-gateway.8.gz"), "rt", encoding="utf-8") as f:
            page = f.read().replace("\\-", "-")
        usage = run(self.path("bin/influxd-gateway"), "help")
        self.assertEqual(set(re.findall(r"^\.TP\n\.BI? ([a-z-]+)", page, re.M)),
                         {"help", *re.findall(r"(?:^  (?=-)| influxd-gateway )([a-z-]+)", usage, re.M)})

    def test_nothing_is_outside_the_prefix_and_the_unit_points_into_it(self):
        for prefix in ("/opt/there", "/usr"):
            with tempfile.TemporaryDirectory(dir=self.root) as root:
                run(SETTINGS["cmake"], "--install", SETTINGS["build"], "--prefix", prefix, env={**os.environ, "DESTDIR": root})
                files = [os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names]
                self.assertEqual([path for path in files if not path.startswith(root + prefix + "/")], [])
        with open(self.path("lib/systemd/system/influxd-meta.service"), encoding="utf-8") as f:
            self.assertIn('ExecStart="/opt/there/bin/influxd-meta" run -config "/opt/there/etc/influxdb/influxdb-meta.conf"', f.read())
        with open(self.path("lib/systemd/system/influxd-backup.service"), encoding="utf-8") as f:
            self.assertIn('ExecStart="/opt/there/bin/influxd-ctl" ', f.read())
        with open(self.path("lib/systemd/system/influxd-gateway.service"), encoding="utf-8") as f:
            self.assertIn('="+/opt/there/libexec/almanac/gateway-redirect" add "/opt/there/bin/influxd-gateway" ', f.read())

    def test_a_configuration_that_is_there_stays(self):
        with tempfile.TemporaryDirectory(dir=self.root) as root:
            configuration = os.path.join(root, "opt/etc/influxdb/influxdb-meta.conf")
            os.makedirs(os.path.dirname(configuration))
            with open(configuration, "w", encoding="utf-8") as f:
                f.write('hostname = "the-operator-s"\n')
            os.utime(configuration, (0, 0))
            run(SETTINGS["cmake"], "--install", SETTINGS["build"], "--component", "server", "--prefix", "/opt",
                env={**os.environ, "DESTDIR": root})
            with open(configuration, encoding="utf-8") as f:
                self.assertEqual(f.read(), 'hostname = "the-operator-s"\n')

    def test_nothing_leads_back_to_where_it_was_built(self):
        for name in ("pkgconfig/almanac.pc", "cmake/almanac/almanac-config.cmake"):
            with open(self.path(self.libraries, name), encoding="utf-8") as f:
                text = f.read()
            self.assertNotIn(harness.ROOT, text)
            self.assertNotIn(SETTINGS["build"], text)

    def test_each_header_stands_alone(self):
        include = self.path("include")
        headers = sorted(os.listdir(os.path.join(include, "almanac")))
        self.assertGreater(len(headers), 2)
        with tempfile.TemporaryDirectory(dir=self.root) as scratch:
            sources = []
            for name in headers:
                sources.append(os.path.join(scratch, name + ".cc"))
                with open(sources[-1], "w", encoding="utf-8") as f:
                    f.write('#include "almanac/%s"\n#include "almanac/%s"\n' % (name, name))
            run(SETTINGS["compiler"], *WARNINGS, "-fno-exceptions", "-fsyntax-only", "-I" + include, *sources)

    def test_by_find_package(self):
        source = os.path.join(self.root, "consumer")
        os.mkdir(source)
        shutil.copy(self.path("share/doc/libalmanac-dev/main.cc"), source)
        with open(os.path.join(source, "CMakeLists.txt"), "w", encoding="utf-8") as f:
            f.write(CONSUMER)
        built = os.path.join(source, "build")
        run(SETTINGS["cmake"], "-S", source, "-B", built, "-G", "Ninja", "-DCMAKE_PREFIX_PATH=" + self.usr,
            "-DCMAKE_CXX_COMPILER=" + SETTINGS["compiler"], "-DCMAKE_CXX_FLAGS=" + " ".join(WARNINGS[1:]))
        run(SETTINGS["cmake"], "--build", built)
        self.use(os.path.join(built, "consumer"))
        wrong = subprocess.run([SETTINGS["cmake"], "-S", source, "-B", built + "2", "-G", "Ninja"], capture_output=True, text=True)
        self.assertNotEqual(wrong.returncode, 0, "the consumer found a library without being told where")

    def test_by_pkg_config(self):
        environment = {**os.environ, "PKG_CONFIG_PATH": self.path(self.libraries, "pkgconfig")}
        self.assertRegex(run("pkg-config", "--modversion", "almanac", env=environment), r"^\d+\.\d+\.\d+$")
        with open(self.path("share/doc/libalmanac-dev/client.md"), encoding="utf-8") as f:
            page = f.read()
        block, = shell_blocks.extract(page, "Example")
        self.assertTrue(block.expected)
        with shell_blocks.shell({"c++": SETTINGS["compiler"]}) as shell, harness.Cluster(1) as cluster:
            node, = cluster.form().nodes
            (shell.directory / "example.cc").write_text(re.search(r"```cpp\n(.*?)```", page, re.S)[1])
            block.commands = block.commands.replace("localhost:8091", node.http).replace(WARNINGS[0], " ".join(WARNINGS))
            shell.run([block], {"PKG_CONFIG_PATH": environment["PKG_CONFIG_PATH"]})
            self.assertIn("example", harness.names_in(harness.state_of(node)))

    def test_the_client_of_the_manual_follows_changes(self):
        page = (shell_blocks.ROOT / "docs/client.md").read_text().partition("\n## Follow changes\n")[2]
        build = re.search(r"`(c\+\+ .*?)`", page)[1].replace(WARNINGS[0], " ".join(WARNINGS))
        with shell_blocks.shell({"c++": SETTINGS["compiler"]}) as shell, harness.Cluster(1) as cluster:
            node, = cluster.form().nodes
            (shell.directory / "watch.cc").write_text(re.search(r"```cpp\n(.*?)```", page, re.S)[1])
            output = shell.directory / "watch.log"
            output.touch()
            shell.run([shell_blocks.Block(f"{build}\n./watch {node.http} >watch.log &")],
                      {"PKG_CONFIG_PATH": self.path(self.libraries, "pkgconfig")})
            pc.wait_for("it prints its own database", lambda: "databases: 1" in output.read_text())
            pc.Writer([node]).write(harness.wire.encode_command(harness.wire.command("CreateDatabase", Name="other")))
            pc.wait_for("it prints the change", lambda: "databases: 2" in output.read_text())
            no_port = subprocess.run(["unshare", "-rn", shell.directory / "watch", "localhost"],
                                     capture_output=True, text=True)
            self.assertEqual(no_port.returncode, 1)
            self.assertRegex(no_port.stderr, "^invalid: .*localhost")

    def use(self, program):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0].start(args=("-single-server",), wait=False)
            pc.wait_for("it is ready", lambda: pc.request(node.http, "GET", "/ready")[0] == 200)
            run(program, "-servers", node.http, "create", "made-there", timeout=60)
            self.assertIn("made-there", harness.names_in(harness.state_of(node)))


if __name__ == "__main__":
    for option in ("--cmake", "--build", "--compiler"):
        at = sys.argv.index(option)
        SETTINGS[option[2:]] = sys.argv[at + 1]
        del sys.argv[at:at + 2]
    harness.main()
