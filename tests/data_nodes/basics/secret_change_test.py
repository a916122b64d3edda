# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The manual's procedure for changing internal-shared-secret, under writes and CREATE DATABASE."""
import dataclasses
import http.client
import itertools
import threading
import time
import unittest
from unittest import mock

import scenario
import access_kit as kit
from scenario import DAY, START, data_node, pc

OLD, NEW = kit.INTERNAL, "the next internal secret"


class Client(threading.Thread):
    """Creates databases and shard groups through one data node. Holding `lock` pauses it between requests."""

    def __init__(self, node, label):
        super().__init__(daemon=True)
        self.node, self.label = node, label
        self.lock, self.stopped = threading.Lock(), threading.Event()
        self.databases, self.failures, self.slowest = [], [], 0.0

    def run(self):
        for number in itertools.count():
            if self.stopped.wait(0.25):
                return
            name = f"db{self.label}_{number}"
            with self.lock:
                began = time.monotonic()
                try:
                    self.node.query(f"CREATE DATABASE {name}", timeout=60)
                    self.node.write("db", f"m,s={self.label} v=1 {START + number * DAY}", timeout=60)
                    self.databases.append(name)
                except (OSError, http.client.HTTPException, data_node.RequestError) as error:
                    self.failures.append((name, error))
                self.slowest = max(self.slowest, time.monotonic() - began)


class SecretChange(unittest.TestCase):
    def setUp(self):
        settings = {**kit.SETTINGS, "gossip-frequency": "250ms"}
        self.cluster = self.enterContext(kit.formed(scenario.Cluster(settings=settings)))
        self.cluster.join_data(2, data_node.Settings(meta_secret=OLD, quick_handoff=True))
        self.cluster.create_database("db")
        self.clients = [Client(node, label) for label, node in enumerate(self.cluster.data)]
        for client in self.clients:
            client.start()
            self.addCleanup(client.join)
            self.addCleanup(client.stopped.set)

    def await_progress(self):
        for client in self.clients:
            goal = len(client.databases) + 1
            pc.wait_for("the client continues", lambda: len(client.databases) >= goal or client.failures, 60, 0.05)
            self.assertEqual(client.failures, [])

    def restart_servers(self, current, previous):
        with mock.patch.object(kit, "INTERNAL", current):
            headers = kit.bearer()
        for server in self.cluster.nodes:
            server.stop()
            server.settings = {**server.settings, "internal-shared-secret": current,
                               "previous-shared-secrets": previous}
            server.headers = headers
            server.start()
            pc.wait_for("the server is ready", lambda: server.get_json("/ready"), 30, 0.05)
            self.await_progress()

    def restart_node(self, client, secret):
        with client.lock:
            client.node.stop()
            client.node.settings = dataclasses.replace(client.node.settings, meta_secret=secret)
            client.node.start()

    def await_named(self, code, nodes):
        """Waits until every server's health names exactly these data nodes, and no server, under this code."""
        def named(server):
            text = " ".join(reason["text"] for reason in server.get_json("/health")["reasons"]
                            if reason["code"] == code)
            return [node for node in self.cluster.nodes + self.cluster.data if node.http in text]
        for server in self.cluster.nodes:
            pc.wait_for(f"{server.name} names {len(nodes)} nodes as {code}", lambda: named(server) == nodes, 30, 0.1)

    def test_no_request_fails(self):
        first, second = self.clients
        self.restart_servers(OLD, [NEW])
        self.await_named("previous-secret", [])
        self.restart_servers(NEW, [OLD])
        self.await_named("previous-secret", [first.node, second.node])
        for client, remaining in ((first, [second.node]), (second, [])):
            self.restart_node(client, NEW)
            self.await_progress()
            self.await_named("previous-secret", remaining)
        self.restart_servers(NEW, [])
        for client in self.clients:
            client.stopped.set()
            client.join()
            self.assertEqual(client.failures, [])
        created = {name for client in self.clients for name in client.databases}
        self.cluster.check_whole(acknowledged=created)
        self.cluster.wait_for_count("db", len(created), 60)
        print(f"{2 * len(created)} requests, none failed; the slowest pair took "
              f"{max(client.slowest for client in self.clients):.1f} s", flush=True)
        self.assertEqual(pc.request(self.cluster.nodes[0].http, "GET", "/status", headers=kit.bearer())[0], 401)
        self.await_named("token-refused", [])

    def test_health_names_a_node_that_was_left_behind(self):
        for client in self.clients:
            client.stopped.set()
            client.join()
        self.clients, (first, second) = [], self.clients
        self.restart_servers(OLD, [NEW])
        self.restart_servers(NEW, [OLD])
        self.restart_node(first, NEW)
        self.restart_servers(NEW, [])
        self.await_named("token-refused", [second.node])
        self.restart_node(second, NEW)
        self.await_named("token-refused", [])


if __name__ == "__main__":
    scenario.main()
