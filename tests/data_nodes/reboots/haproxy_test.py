#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs deploy/haproxy.cfg, with other addresses and without TLS, in front of three data nodes.

reboot_test.py runs it with its own names and with TLS.
"""
import contextlib
import csv
import http.client
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from pathlib import Path

import operator_kit
import scenario
from scenario import DAY, START, data_node, pc

HAPROXY = shutil.which("haproxy") or shutil.which("haproxy", path="/usr/sbin")
CONNECTIONS_MAX = 100
#: Longer than HAProxy takes to end the requests to a dead host.
FAULT_SECONDS = 16


class LoadBalancer(unittest.TestCase):
    def start_proxy(self, cluster):
        self.address, self.socket = f"{pc.LOOPBACK}:{pc.free_port()}", f"{cluster.root}/haproxy.socket"
        addresses = {":8086": self.address, "18091": str(pc.free_port())}
        for number, node in enumerate(cluster.data, 1):
            addresses |= {f"data{number}:8088": node.tcp, f"data{number}:8086": node.http}
        text = re.sub("|".join(addresses), lambda match: addresses[match[0]],
                      Path(scenario.ROOT, "deploy/haproxy.cfg").read_text())
        text = re.sub(r" ssl .*", "", text)
        file = Path(cluster.root, "haproxy.cfg")
        file.write_text(f"global\n  maxconn {CONNECTIONS_MAX}\n  stats socket {self.socket}\n{text}")
        self.proxy = self.enterContext(subprocess.Popen([HAPROXY, "-db", "-f", file]))
        self.addCleanup(self.proxy.kill)

    def states(self, proxy, column="status"):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(self.socket)
            connection.sendall(b"show stat\n")
            with connection.makefile() as lines:
                return {row["svname"]: row[column] for row in csv.DictReader(lines)
                        if row["# pxname"] == proxy and row["type"] == "2"}

    def wait_in_service(self, *nodes):
        """For longer than the two checks that change a state."""
        expected, since = {node.tcp for node in nodes}, time.monotonic()

        def is_steady():
            nonlocal since
            states = self.states("data")
            if {name for name, state in states.items() if state.startswith("UP")} != expected:
                since = time.monotonic()
                raise ValueError(states)
            return time.monotonic() - since > 3 and all(states[name] == "UP" for name in expected)
        pc.wait_for(f"only {expected} get clients", is_steady, 90, 0.2)

    def assert_counts(self):
        for _ in range(6):
            status, _, body = pc.request(self.address, "GET", "/query?db=db&epoch=s&q=SELECT+count(v)+FROM+m")
            self.assertEqual(status, 200, body)
            self.assertIn(b"[[0,12]]", body)

    @contextlib.contextmanager
    def running_writes(self):
        """Each of the three nodes has writes whose last byte is sent after the block. All must succeed."""
        body = f"slow v=1 {START}\n".encode()
        links = [http.client.HTTPConnection(self.address, timeout=pc.patiently(30)) for _ in range(9)]
        for link in links:
            self.addCleanup(link.close)
            link.request("POST", "/write?db=db", body[:-1], {"Content-Length": str(len(body))})
        pc.wait_for("all writes run", lambda: sum(map(int, self.states("data", "scur").values())) == len(links))
        self.assertNotIn("0", self.states("data", "scur").values())
        yield
        for link in links:
            link.send(body[-1:])
            self.assertEqual(link.getresponse().status, 204)
            link.close()

    def test_running_requests_outlast_every_fault_but_a_dead_host(self):
        with operator_kit.Cluster() as cluster:
            first, second, third = cluster.begin(3)
            first.write("db", data_node.points(12, START, DAY // 4), consistency="all")
            self.start_proxy(cluster)
            self.wait_in_service(first, second, third)
            with self.running_writes():
                cluster.must("maintenance", "start", "-delay", "0s", second.tcp)
                third.pause()
                self.wait_in_service(first)
                time.sleep(FAULT_SECONDS)
                third.resume()
                cluster.must("maintenance", "end", "-delay", "0s", second.tcp)
                self.wait_in_service(first, second, third)
            with self.running_writes():
                for fault in (pc.Node.pause, pc.Node.kill):
                    for server in cluster.nodes:
                        fault(server)
                    time.sleep(FAULT_SECONDS)
                    self.assert_counts()
            with self.running_writes(), contextlib.ExitStack() as idle_clients:
                for _ in range(CONNECTIONS_MAX):
                    idle_clients.enter_context(socket.create_connection(tuple(self.address.split(":"))))
                time.sleep(FAULT_SECONDS)
            self.wait_in_service(first, second, third)
            with self.running_writes():
                self.proxy.send_signal(signal.SIGUSR1)   # As at a reload, this closes the listener of the checks.
                time.sleep(FAULT_SECONDS)

    def test_clients_reach_only_fit_nodes_and_need_no_meta_server(self):
        # The refill lasts long enough for HAProxy to show a steady state.
        with operator_kit.Cluster(shards={"move-grace": "10s"}) as cluster:
            nodes = cluster.begin(3)
            nodes[0].write("db", data_node.points(12, START, DAY // 4), consistency="all")
            first, second, third = sorted(nodes, key=lambda node: node in cluster.shards("db")[1])
            self.start_proxy(cluster)
            self.wait_in_service(first, second, third)
            self.assert_counts()

            cluster.must("show", "-v")   # The leader has seen the copies.
            second.stop()
            self.wait_in_service(first, third)
            second.wipe()
            second.start()
            pc.wait_for("the leader finds the loss", lambda: b"incomplete" in pc.request(
                cluster.nodes[0].http, "GET", "/data-ready?node=" + second.tcp)[2], 60, 0.2)
            self.wait_in_service(first, third)
            self.wait_in_service(first, second, third)
            self.assert_counts()

            cluster.must("drain", "-y", "-wait", "2m", third.tcp)
            self.wait_in_service(first, second)
            cluster.must("remove-data", third.tcp)
            self.wait_in_service(first, second)
            self.assert_counts()
            third.stop()

            for server in cluster.nodes:
                server.kill()
            time.sleep(FAULT_SECONDS)
            self.wait_in_service(first, second)
            self.assert_counts()


if __name__ == "__main__":
    if not HAPROXY:
        print("skipped: haproxy not found; run scripts/setup test-all")
        sys.exit(scenario.SKIPPED)
    scenario.main()
