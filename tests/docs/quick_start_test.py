#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the README's quick start as written, and almanac-trial's other commands.

`influxd` is $ALMANAC_DATA_NODE if that is set, else the fake data node. With --packages, it instead installs the
packages in an empty Debian as the README says, and runs the quick start there without root.
"""
import argparse
import contextlib
import os
import re
import shlex
import shutil
import signal
import socket
import sys
import tempfile
import unittest
from pathlib import Path

import shell_blocks
from shell_blocks import Block

sys.path[:0] = [str(shell_blocks.ROOT / folder) for folder in ("scripts/lib", "scripts/lib/nodes", "tests/packages")]

import process_cluster as pc  # noqa: E402
import scratch_root  # noqa: E402
import single_node  # noqa: E402

PROGRAMS = {"almanac-trial": shell_blocks.ROOT / "packaging/almanac-trial"}
README = (shell_blocks.ROOT / "README.md").read_text()
FILES = ".local/state/almanac-trial"
WRITE = ("curl -fsS 127.0.0.1:28086/query -d 'q=CREATE DATABASE db WITH REPLICATION 2'\n"
         "curl -fsS '127.0.0.1:28086/write?db=db&consistency=all' -d 'm v=1 1'\n")
COUNT = "curl -fsS '127.0.0.2:28086/query?db=db' -d 'q=SELECT count(v) FROM m'\n"
STATUS = "influxd-ctl -bind 127.0.0.1:28091 status"

PAGE = """\
## Before
```sh
echo before
```
## Steps
1. First.

   ```sh
   # a comment, not a heading
   x=1
   ```
### Detail
```sh
echo "x  is $x"
```
```text
x is 1
```
## After
```sh
echo after
```
"""


def follow_quick_start(case, shell, **options):
    start, write, kill, read, heal, removal, stop = shell_blocks.extract(README, "Quick start")
    case.assertTrue(read.expected)
    if not os.environ.get("ALMANAC_DATA_NODE"):  # The fake can only count.
        read = Block(read.commands.replace("SELECT load", "SELECT count(load)"))
    dead = Block("curl -sS 127.0.0.1:{28086,28087,28088,28091}/ping || true")
    shards = Block("influxd-ctl -bind 127.0.0.2:28091 show-shards")
    members = Block("influxd-ctl -bind 127.0.0.2:28091 show")
    gone = Block(f"test ! -e ~/{FILES}; curl -sS 127.0.0.{{2,3}}:{{28086,28087,28088,28091}}/ping || true")
    outputs = shell.run([start, Block(STATUS), write, shards, kill, dead, read, heal, shards, removal, members, stop,
                         gone], timeout=300, **options)

    def hosts_in(output, port):
        return [n for n in (1, 2, 3) if f"127.0.0.{n}:{port}" in output]
    case.assertEqual(outputs[0].count(" serving "), 3, outputs[0])
    case.assertNotIn("Warning", outputs[0])
    case.assertIn(hosts_in(outputs[3], 28088), ([1, 2], [1, 3]), outputs[3])
    case.assertEqual(outputs[5].count("Failed to connect"), 4, outputs[5])
    case.assertRegex(outputs[6], r',(0\.5|1)\]\]')
    case.assertEqual(hosts_in(outputs[8], 28088), [2, 3], outputs[7] + outputs[8])
    case.assertEqual([hosts_in(outputs[10], port) for port in (28088, 28091)], [[2, 3]] * 2, outputs[10])
    case.assertEqual(outputs[12].count("Failed to connect"), 8, outputs[12])


@contextlib.contextmanager
def trial_shell():
    """The trial's processes have their own groups, so they would outlive the shell of a failed test."""
    with shell_blocks.shell(PROGRAMS) as shell:
        try:
            yield shell
        finally:
            shell.run([Block("almanac-trial stop; almanac-trial stop -dir moved")])


class QuickStart(unittest.TestCase):
    def test_runs_as_written(self):
        with trial_shell() as shell:
            # The quick tier cannot wait a minute for `heal`. FromPackages does.
            server = Path(shell.run([Block('mv "$(type -P influxd)" .; type -P influxd-meta')])[0].strip())
            script = f'#!/bin/sh\nINFLUXDB_SHARDS_MOVE_GRACE=1s exec {shlex.quote(str(server.resolve()))} "$@"\n'
            server.unlink()
            server.write_text(script)
            server.chmod(0o755)
            follow_quick_start(self, shell)


class FromPackages(unittest.TestCase):
    def test_installs_and_runs_without_root(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-readme-")))
        scratch_root.run("tar", "-C", root, "-xf", scratch_root.base_archive())
        for name in ("hosts", "resolv.conf"):
            shutil.copy(f"/etc/{name}", root / "etc")
        (root / "etc/dpkg/dpkg.cfg.d/unsafe").write_text("force-unsafe-io\n")
        (root / "etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";\n')
        # This build's packages take the place of the static ones, which have the same files.
        scratch_root.build_almanac(os.path.dirname(PROGRAMS["influxd-meta"]), root / "static/amd64", True)
        shutil.copy(PROGRAMS["influxd"], root / "influxd")
        enter = ["unshare", "--mount-proc", f"--root={root}"]
        path = {"PATH": "/usr/sbin:/usr/bin"}
        proxies = {name: value for name, value in os.environ.items() if name.endswith("_proxy")}
        prepare = Block("sha256sum static/amd64/*.deb >SHA256SUMS; useradd -m -u 4242 reader\n"
                        "apt-get -q update; apt-get -q install curl")
        with shell_blocks.shell({}) as shell:
            shell.run([prepare, shell_blocks.extract(README, "Install")[0]], path | proxies, 600, enter)
            follow_quick_start(self, shell, variables={**path, "HOME": "/home/reader"}, prefix=[
                "unshare", "--net", "--pid", "--kill-child", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh",
                *enter, "--setuid=4242", "--setgid=4242"])


class TrialCase(unittest.TestCase):
    def setUp(self):
        self.shell = self.enterContext(trial_shell())

    def run_commands(self, commands, **variables):
        return self.shell.run([Block(commands)], variables)[0]

    def assert_refused(self, arguments, status, text):
        self.assertRegex(self.run_commands(f"almanac-trial {arguments} || echo $?"), rf"(?s){text}.*\n{status}\n$")

    def states(self, flags=""):
        rows = self.run_commands(f"almanac-trial status {flags}").splitlines()[1:]
        return dict(row.split()[1:3] for row in rows)

    def gateways(self):
        return [state for name, state in self.states().items() if name.startswith("gateway")]

    def assert_all_down(self, flags=""):
        self.assertEqual(list(self.states(flags).values()), ["down"] * 9)


class Trial(TrialCase):
    def test_keeps_its_points_through_restarts_and_ignores_the_callers_settings(self):
        self.run_commands("almanac-trial start -net 127.0.9\n"
                          "curl -fsS 127.0.9.1:28086/query -d 'q=CREATE DATABASE db'\n"
                          "curl -fsS '127.0.9.1:28086/write?db=db&consistency=all' -d 'm v=1 1'",
                          INFLUXDB_META_DIR="elsewhere", INFLUXD_CTL_BIND_TLS="true")
        self.assertFalse((self.shell.directory / "elsewhere").exists())
        self.assertRegex(self.run_commands("almanac-trial kill 2; almanac-trial status"),
                         r"meta2 +down(?s:.*)data2 +down(?s:.*)gateway2 +down")
        self.assertNotIn("down", self.run_commands("almanac-trial restart 2; almanac-trial status"))
        self.assert_refused("kill 4", 2, "no host '4'")
        self.assert_refused("start -data 2", 1, "has -data 3")
        self.assertIn(",1]]", self.run_commands(
            "almanac-trial stop; almanac-trial start\n"
            "curl -fsS '127.0.9.2:28086/query?db=db' -d 'q=SELECT count(v) FROM m'"))
        self.assertRegex(self.run_commands("almanac-trial logs 1; almanac-trial stop -wipe"),
                         "(?s)meta1/log.*data1/log.*gateway1/log.*Gateway starting")

    def test_clients_and_nodes_pass_the_gateways(self):
        def total(name):
            metrics = self.run_commands("curl -fsS 127.0.0.{1,2,3}:28088/metrics")
            return sum(map(int, re.findall(rf"(?m)^almanac_gateway_{name} (\d+)", metrics)))
        self.run_commands("almanac-trial start -servers 1\n" + WRITE)
        owners = self.run_commands("influxd-ctl -bind 127.0.0.1:28091 show-shards")
        (asker,) = [f"127.0.0.{n}" for n in (1, 2, 3) if f"127.0.0.{n}:" not in owners]
        count = COUNT.replace("127.0.0.2", asker)
        self.assertEqual(total("client_port_guarded"), 3)
        pc.wait_for("the query is forwarded to an owner",
                    lambda: ",1]]" in self.run_commands(count) and total("forwarded_queries_total"), 30, 0.2)
        pc.wait_for("the query is logged",  # That follows the response.
                    lambda: "SELECT count" in self.run_commands(f"cat {FILES}/gateway{asker[-1]}/log"), 10, 0.2)
        # The node's own port, so that the node reads from an owner.
        before = total("reads_total")
        self.assertIn(",1]]", self.run_commands(count.replace("28086", "28085")))
        self.assertGreater(total("reads_total"), before)

    def test_names_a_single_node_influxdb(self):
        stock = Path(single_node.PROGRAMS, "influxd")
        if not stock.exists():
            self.skipTest("Debian's influxdb is missing: run scripts/setup test")
        self.assert_refused(f"start -influxd {stock}", 1, "is a single-node InfluxDB, which cannot join a cluster")
        self.assertFalse((self.shell.directory / FILES).exists())

    def test_bad_input_changes_nothing(self):
        self.assert_refused("start -influxd missing", 1, "cannot find missing.*chengshiwen/influxdb-cluster")
        for arguments in ("start -data 6", "start -servers 2", "start -net 10.0.0", "start -dir", "kill",
                          "stop 1", "up"):
            self.assert_refused(arguments, 2, "see almanac-trial help")
        self.assert_refused("status", 1, "there is no cluster")
        for port in (28085, 28086, 28087, 28088):
            with socket.create_server(("127.0.8.2", port)):
                self.assert_refused("start -net 127.0.8", 1, f"127.0.8.2:{port} is in use by process {os.getpid()} ")
        self.assertEqual(list(self.shell.directory.iterdir()), [])
        (self.shell.directory / "mine").touch()
        self.assert_refused("start -dir .", 1, "has other files")
        self.run_commands("almanac-trial stop -wipe -dir .; test -e mine")

    def test_a_failed_start_leaves_no_process(self):
        self.assert_refused("start -net 127.0.7 -influxd false", 1, "data. has exited")
        self.assert_all_down()


class Mishaps(TrialCase):
    """Each case starts clusters, so these are not in the quick tier."""

    def test_ctrl_c_for_the_caller_leaves_the_cluster(self):
        self.run_commands("trap : INT; almanac-trial start; kill -s INT 0")
        self.assertNotIn("down", self.run_commands("almanac-trial status"))

    def test_an_interrupted_start_leaves_no_process_and_can_be_repeated(self):
        for file, text in (("meta1/config", "dir"), ("data2/log", "."), ("gateway3/log", "."),
                           ("meta1/log", "add-meta|/join")):
            with self.subTest(file):
                self.run_commands(f"set -m; almanac-trial start & until grep -sqE '{text}' {FILES}/{file}; do :; done\n"
                                  "kill -s INT -- -$!; if wait $!; then false; fi")
                self.assert_all_down()
                output = self.run_commands("almanac-trial start; almanac-trial stop -wipe")
                self.assertEqual(output.count(" joined "), 3)

    def test_a_cluster_whose_directory_was_deleted_is_named_and_stopped(self):
        self.run_commands(f"almanac-trial start; mv {FILES} deleted; rm -r deleted")
        self.assert_refused("start", 1, "its processes still run .*almanac-trial stop")
        self.assert_refused("start -dir moved", 1, rf"in use by process \d+ \(influxd-meta .*{FILES}/meta1/config\)")
        self.assertIn("Another one runs in", self.run_commands("almanac-trial stop -dir moved"))
        self.run_commands(f"mkdir -p {FILES}/data1/data")  # As a running node does when it writes.
        self.assertIn("Stopped the cluster", self.run_commands("almanac-trial stop -wipe; almanac-trial start"))

    def test_a_moved_cluster_keeps_its_points(self):
        self.run_commands(f"almanac-trial start; {WRITE} mv {FILES} moved")
        self.assert_refused("start -dir moved", 1, "was moved from .* almanac-trial stop -dir")
        self.assertIn(",1]]", self.run_commands(
            f"almanac-trial stop -dir moved; rm -rf {FILES}; almanac-trial start -dir moved; test ! -e {FILES}\n"
            + COUNT))

    def test_a_cluster_that_was_moved_to_another_file_system_is_stopped(self):
        self.run_commands(f"almanac-trial start -servers 1 -data 1; cp -a {FILES} copy")
        self.run_commands("almanac-trial stop -dir copy")
        self.assertIn("leader", self.run_commands("almanac-trial status"))
        self.run_commands(f"rm -r {FILES}")
        self.assertEqual(self.states("-dir copy"), {"meta1": "leader", "data1": "joined", "gateway1": "serving"})
        self.run_commands("almanac-trial stop -dir copy")
        self.assertEqual(set(self.states("-dir copy").values()), {"down"})
        self.run_commands("almanac-trial start -dir copy; almanac-trial stop -dir copy")

    def test_start_replaces_a_crashed_gateway_or_node(self):
        self.run_commands("almanac-trial start -servers 1 -data 1")
        # The helper of `rebind` has the same last word.
        for first_words, states in ((rb"influxd-gateway\0run", ["joined", "down"]),
                                    (rb"[^\0]*/influxd\0-config", ["down", "waiting"])):
            os.kill(self.process_of(first_words), signal.SIGKILL)
            pc.wait_for(f"the states are {states}", lambda states=states: list(self.states().values())[1:] == states)
            self.run_commands("almanac-trial start")
            self.assertEqual(self.gateways(), ["serving"])

    def process_of(self, first_words):
        config = f"{self.shell.directory}/{FILES}/data1/config\0".encode()
        for file in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                if (line := file.read_bytes()).endswith(config) and re.match(first_words, line):
                    return int(file.parent.name)
        raise AssertionError(f"no process begins with {first_words}")

    def require_root(self):
        if "4294967295" not in Path("/proc/self/uid_map").read_text():
            self.skipTest("it needs root")

    def test_a_user_needs_only_bash_and_coreutils(self):
        self.require_root()
        tools = self.shell.directory / "tools"
        tools.mkdir()
        for name, path in PROGRAMS.items():
            shutil.copy(path, tools / name)  # The build's folder may be private.
        for path in map(Path, scratch_root.run("dpkg", "-L", "bash", "coreutils").splitlines()):
            if path.parent.name == "bin":
                (tools / path.name).symlink_to(path)
        trial = f"setpriv --reuid nobody --regid nogroup --clear-groups env PATH={tools} almanac-trial"
        self.run_commands(f"chmod 0755 ..; chown nobody .; {trial} start -servers 1 -data 2; {WRITE}"
                          f"{trial} kill 2; {trial} restart 2; {trial} logs")
        self.assertEqual(self.run_commands(f"{trial} status").count(" serving "), 2)
        self.assertIn(",1]]", self.run_commands(f"{COUNT} {trial} stop -wipe"))

    def test_a_user_cannot_stop_the_cluster_of_root(self):
        self.require_root()
        self.run_commands("almanac-trial start -servers 1 -data 0; chmod 0755 . ..")
        for mode in ("0755", "0700"):
            self.assertRegex(self.run_commands(
                f"chmod {mode} {FILES}; setpriv --reuid nobody --regid nogroup --clear-groups bash -s stop -wipe "
                '<"$(type -P almanac-trial)" || echo $?'), r"cannot stop meta1 .* belongs to root.*\n1\n$")
        self.assertIn("leader", self.run_commands("almanac-trial status"))


class BareNodes(TrialCase):
    START = "almanac-trial start -servers 1 -data 2"
    # The kernel allows a process one seccomp listener. This one outlasts the start, because its processes
    # could not bind a socket after its end.
    SANDBOXED_START = (f"mkfifo -m 600 started; influxd-gateway rebind 1=2 sh -c '{START}; echo $? >started; "
                       "exec sleep 600' & read -r status <started; rm started; (exit $status)")

    def assert_bare_until_the_next_start(self):
        self.assertEqual(self.gateways(), ["none"] * 2)
        self.run_commands(WRITE + "almanac-trial logs")
        pc.wait_for("the status warns", lambda: "no-gateways" in self.run_commands(f"{STATUS} -o json || true"))
        self.assertIn("Cause:  the nodes were already running", self.run_commands("almanac-trial start"))
        self.assertNotIn("Warning", self.run_commands("almanac-trial restart 2"))
        self.assertEqual(self.gateways(), ["none", "serving"])
        self.assertNotIn("Warning", self.run_commands("almanac-trial stop; almanac-trial start"))
        self.assertEqual(self.gateways(), ["serving"] * 2)
        self.assertIn(",1]]", self.run_commands(COUNT))

    def test_without_the_gateways_program(self):
        program = self.run_commands("type -P influxd-gateway").strip()
        if shutil.which("influxd-gateway", path=os.defpath):
            self.skipTest("this host has an installed influxd-gateway")
        self.assertRegex(self.run_commands(f"mv {program} .; {self.START}; mv influxd-gateway {program}"),
                         "no gateway runs for data1 data2.*\n.*cannot find influxd-gateway\n.*install the package")
        self.assert_bare_until_the_next_start()

    def test_no_warning_once_the_servers_accept_bare_nodes(self):
        start = self.SANDBOXED_START
        self.assertIn("Warning", self.run_commands(start))
        self.assertNotIn("Warning", self.run_commands(
            f"almanac-trial stop; printf '[shards]\\nexpect-gateways = false\\n' >>{FILES}/meta1/config; {start}"))
        self.assertEqual(self.gateways(), ["none"] * 2)

    def test_on_a_host_that_refuses_the_gateways(self):
        self.assertRegex(self.run_commands(self.SANDBOXED_START),
                         "no gateway runs for data1 data2.*\n.*refuses a seccomp listener.*\n.*outside a sandbox")
        self.assert_bare_until_the_next_start()


class Runner(unittest.TestCase):
    def run_blocks(self, blocks, **options):
        with shell_blocks.shell({}) as shell:
            return shell.run(blocks, **options)

    def test_runs_the_blocks_of_one_section_in_one_shell(self):
        blocks = shell_blocks.extract(PAGE, "Steps")
        self.assertEqual([block.expected for block in blocks], [[], ["x is 1"]])
        self.assertEqual(self.run_blocks(blocks), ["", "x  is 1\n"])

    def test_a_missing_section_fails(self):
        with self.assertRaises(LookupError):
            shell_blocks.extract(PAGE, "Renamed")

    def test_a_failing_command_fails(self):
        with self.assertRaisesRegex(AssertionError, "exited with 1"):
            self.run_blocks([Block("false | cat\necho reached")])

    def test_a_failing_chain_fails(self):
        with self.assertRaisesRegex(AssertionError, "exited with 1"):
            self.run_blocks([Block("false && true")])

    def test_missing_output_fails(self):
        with self.assertRaisesRegex(AssertionError, "did not print"):
            self.run_blocks([Block("echo one", ["two"])])

    def test_a_hanging_command_fails(self):
        with self.assertRaisesRegex(AssertionError, "timed out"):
            self.run_blocks([Block("sleep 60")], timeout=0.1)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", required=True, help="the directory of the programs")
    parser.add_argument("--programs", nargs="+", help="tells the test plan which targets to build; not used here")
    parser.add_argument("--packages", action="store_true", help="needs root, debootstrap and Debian's package sources")
    args, rest = parser.parse_known_args()
    if not args.packages:
        shell_blocks.enter_private_network()
    elif reason := scratch_root.why_no_system():
        print("skipped: " + reason)
        sys.exit(77)
    PROGRAMS.update({name: os.path.join(args.bin, name) for name in ("influxd-meta", "influxd-ctl", "influxd-gateway")})
    PROGRAMS["influxd"] = os.environ.get("ALMANAC_DATA_NODE") or os.path.join(args.bin, "almanac-fake-data-node")
    unittest.main(defaultTest=["FromPackages"] if args.packages else ["QuickStart", "Trial", "Runner"],
                  argv=[sys.argv[0], "-v", *rest])


if __name__ == "__main__":
    main()
