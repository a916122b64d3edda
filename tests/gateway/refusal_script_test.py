# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""packaging/gateway-refusal with real rules and sockets, in a network that has only loopback.

This process plays the gateway, the peers, and, with the sockets that it makes in a new control group, the data node.
"""
import contextlib
import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / folder) for folder in ("scripts/lib", "scripts/lib/nodes")]

import process_cluster as pc  # noqa: E402
import redirected_gateway  # noqa: E402

SCRIPT = ROOT / "packaging/gateway-refusal"
HIERARCHY = Path("/sys/fs/cgroup", "" if os.path.exists("/sys/fs/cgroup/cgroup.controllers") else "unified")
OWN_GROUP = HIERARCHY / Path("/proc/self/cgroup").read_text().partition("0::/")[2].strip()


def address_of(listener):
    host, port = listener.getsockname()[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class Script(unittest.TestCase):
    host = "127.0.0.1"

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.group = Path(tempfile.mkdtemp(prefix="almanac-", dir=OWN_GROUP))
        self.addCleanup(self.group.rmdir)
        self.addCleanup(subprocess.run, [SCRIPT, "clear"], check=True)
        self.stand_in("systemctl", f"echo /{self.group.relative_to(HIERARCHY)}")
        family = socket.AF_INET6 if ":" in self.host else socket.AF_INET
        self.server, self.node, self.healthy = (
            self.enterContext(socket.create_server((self.host, 0), family=family)) for _ in range(3))
        self.both = f"{address_of(self.server)};{address_of(self.node)}"
        self.start()

    def stand_in(self, program, command):
        (self.folder / program).write_text(f"#!/bin/bash\n{command}\n")
        (self.folder / program).chmod(0o755)

    def start(self):
        self.script = self.enterContext(subprocess.Popen(
            [SCRIPT, "serve"], bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={"PATH": f"{self.folder}:{os.environ['PATH']}"}))

    def ask(self, line):
        self.script.stdin.write(line.encode() + b"\n")
        return self.script.stdout.read(1).decode()

    def log(self):
        return self.script.communicate(timeout=30)[1].decode()

    def connect(self, listener, is_node=True):
        """Returns both ends, or nothing if the connection is refused."""
        ((self.group if is_node else OWN_GROUP) / "cgroup.procs").write_text("0")
        caller = self.enterContext(socket.socket(listener.family))
        (OWN_GROUP / "cgroup.procs").write_text("0")
        caller.settimeout(30)
        with contextlib.suppress(ConnectionRefusedError):
            caller.connect(listener.getsockname())
            return caller, self.enterContext(listener.accept()[0])
        return None

    def test_only_the_node_is_refused_and_only_its_connections_to_the_server_are_closed(self):
        poll, _ = self.connect(self.server)
        kept = [self.connect(self.node), self.connect(self.healthy), self.connect(self.server, is_node=False)]
        self.assertEqual(self.ask(self.both), "+")
        self.assertRaises(ConnectionError, poll.recv, 1)
        self.assertEqual([self.connect(self.server), self.connect(self.node)], [None, None])
        kept += [self.connect(self.healthy), *(self.connect(each, is_node=False) for each in (self.server, self.node))]
        for caller, peer in kept:
            caller.sendall(b"x")
            self.assertEqual(peer.recv(1), b"x")
        self.assertEqual(self.log(), "")

    def test_each_request_replaces_the_last(self):
        two_servers = f"{address_of(self.healthy)} {address_of(self.server)};"
        for line, response, expected in ((self.both, "+", [False, False]), (";", "-", [True, True]),
                                         (";" + address_of(self.node), "+", [True, False]),
                                         (two_servers, "+", [False, True])):
            self.assertEqual(self.ask(line), response)
            self.assertEqual([bool(self.connect(each)) for each in (self.server, self.node)], expected)

    def test_a_restarted_node_is_refused_until_the_requests_end(self):
        self.assertEqual(self.ask(self.both), "+")
        self.group.rmdir()
        responses = self.ask(self.both) + self.ask(self.both)
        self.group.mkdir()
        self.assertEqual(responses + self.ask(self.both), "--+")
        self.assertIsNone(self.connect(self.node))
        pc.wait_for("the refusal expires", lambda: self.connect(self.node), 30, 0.2)
        self.assertEqual(self.log().count("influxdb.service does not run"), 1)

    def test_a_kernel_that_cannot_close_sockets_still_resets_their_next_packet(self):
        self.stand_in("ss", f'exec {shutil.which("ss")} "${{@/--kill/--tcp}}"')
        poll, _ = self.connect(self.server)
        self.assertEqual(self.ask(self.both), "+")
        self.assertEqual(select.select([poll], [], [], 0)[0], [])
        poll.sendall(b"x")
        self.assertRaises(ConnectionError, poll.recv, 1)
        self.assertIn("CONFIG_INET_DIAG_DESTROY", self.log())

    def test_it_takes_only_numeric_addresses(self):
        for line in ("", "127.0.0.1:1", "localhost:1;", "127.0.0.256:1;", "127.0.0.0/8:1;", ";127.0.0.1:1-9", "*;",
                     ";;", ";127.0.0.1:1 }", "[abc]:1;", ";" + " " * 9000):
            self.assertEqual(self.ask(line), "", line)
            self.assertIn("malformed", self.log())
            self.start()


class OverIpv6(Script):
    host = "::1"


if __name__ == "__main__":
    has_group = os.access(OWN_GROUP, os.W_OK)
    if reason := redirected_gateway.enter_namespace() if has_group else "cannot create a control group":
        print("skipped: " + reason)
        sys.exit(77)
    unittest.main()
