# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs both shipped configurations, unchanged, with the first HAProxy in PATH and stand-ins for the cluster.

tests/image/floating_test.py has the cases that need systemd.
"""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

import manifests
import stand_ins
from stand_ins import ROOT, harness, network, pc, served_during, serving, wait_serving

from network_test import enter_namespaces, private_hosts  # isort: skip

HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
ADDRESS, IPV6 = "10.99.0.1:8086", "fd00::1"


class Cases:
    def setUp(self):
        self.prefix = self.enterContext(network.Network(1)).prefix(0)
        self.publish = self.enterContext(private_hosts())
        self.publish(stand_ins.HOSTS)
        for folder in ("/run", "/etc/haproxy"):
            network.run("mount", "-t", "tmpfs", "tmpfs", folder)
            self.addCleanup(network.run, "umount", "--lazy", folder)
        self.stack = self.enterContext(contextlib.ExitStack())
        self.start()
        wait_serving(ADDRESS, *self.NODES)

    def spawn(self, *command, **variables):
        process = self.stack.enter_context(subprocess.Popen([*self.prefix, *command], env=os.environ | variables,
                                                            start_new_session=True))
        self.stack.callback(os.killpg, process.pid, signal.SIGKILL)
        return process

    def send(self, target, body=""):
        link = pc.connect(ADDRESS, 10)
        link.request("POST", target, body)
        return link

    def test_a_long_url_passes(self):
        self.assertEqual(pc.request(ADDRESS, "GET", "/query?q=" + "x" * (60 << 10))[0], 204)

    def test_the_node_learns_the_address_of_the_client(self):
        for path in ("/query", "/write"):
            self.assertEqual(pc.request(ADDRESS, "POST", path)[1].get("Client"), network.BRIDGE_ADDRESS)

    def test_it_listens_on_ipv6(self):
        network.run(*self.prefix, "ip", "address", "add", f"{IPV6}/64", "dev", "eth0", "nodad")
        network.run("ip", "address", "add", "fd00::2/64", "dev", "br0", "nodad")
        self.assertEqual(serving(f"[{IPV6}]:8086"), self.NODES)

    def test_a_query_ends_when_its_client_leaves(self):
        with contextlib.closing(self.send("/query?long")):
            pc.wait_for("the query runs", lambda: self.cluster.long_query)
        pc.wait_for("the query ends", lambda: "ended" in self.cluster.long_query, 5)

    def test_a_write_arrives_although_its_client_does_not_wait(self):
        for _ in range(50):
            with contextlib.closing(self.send("/write", "left")) as link:
                link.sock.shutdown(socket.SHUT_WR)
                while link.sock.recv(4096):  # A close with unread bytes would reset the connection.
                    pass
        pc.wait_for("all writes arrive", lambda: self.cluster.written.count(b"left") == 50, 5)

    def test_a_node_gets_clients_while_its_gateway_is_ready(self):
        self.cluster.refuse(1)
        wait_serving(ADDRESS, *self.NODES - {1})
        self.cluster.refuse(*self.NODES)
        wait_serving(ADDRESS, None)
        self.cluster.refuse()
        wait_serving(ADDRESS, *self.NODES)

    def test_a_gateway_may_take_four_seconds_for_its_check(self):
        self.cluster.delay = 4
        self.assertEqual(served_during(ADDRESS, 12), self.NODES)


class Example(Cases, unittest.TestCase):
    NODES = {1, 2, 3}

    def start(self):
        authority = stand_ins.authority_in("/etc/haproxy")
        files = authority.issue("balancer", f"IP:{ADDRESS.partition(':')[0]},IP:{IPV6}")
        Path("/etc/haproxy/host.pem").write_text("".join(Path(file).read_text() for file in files))
        self.cluster = stand_ins.Cluster(self.stack, authority)
        self.spawn(HAPROXY, "-db", "-f", ROOT / "deploy/haproxy.cfg", ALMANAC_IPV6="1")


class Compose(Cases, unittest.TestCase):
    NODES = {1, 2}

    def start(self):
        pc.TLS_CONTEXT, self.cluster = None, stand_ins.Cluster(self.stack)
        Path("/run/compose").symlink_to(ROOT / "deploy/compose")
        entrypoint = manifests.load("compose.yaml")[0]["services"]["balancer"]["entrypoint"]
        self.spawn(*(word.replace("/usr/sbin/haproxy", HAPROXY) for word in entrypoint))


if __name__ == "__main__":
    if why_not := enter_namespaces() if HAPROXY else "haproxy not found; run scripts/setup test-all":
        print("skipped: " + why_not)
        sys.exit(77)
    harness.run_tests(sys.argv[1:])
