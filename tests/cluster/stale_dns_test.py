#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Pods without a join list restart on empty volumes at new IP addresses, while DNS still has the old ones.

Runs in network and mount namespaces of its own, with no route out and a private /etc/hosts.
"""
import contextlib
import shutil
import sys
import threading
import unittest

import auth_test
import harness
import process_cluster as pc
import rollout
from network_test import INSECURE, enter_namespaces, network, private_hosts

SERVICE = "meta-headless"


class Pods:
    """Three pods of a StatefulSet. A pod's address vanishes with it, and is never used again."""

    def __init__(self, stack, settings):
        self.network = stack.enter_context(network.Network(7))
        self.publish = stack.enter_context(private_hosts())
        self.cluster = stack.enter_context(harness.Cluster(0))
        self.settings = {**INSECURE, **rollout.SETTINGS, **settings}
        self.free, self.places = list(range(self.network.size)), {}
        self.nodes = [self.add(ordinal) for ordinal in range(3)]
        self.update_dns()

    def add(self, ordinal):
        name = f"meta-{ordinal}.{SERVICE}"
        node = self.cluster.add_node(name, http=name + ":8091", raft=name + ":8089", settings=self.settings)
        node.hostname = name
        self.place(node)
        return node

    def place(self, node):
        self.places[node] = self.free.pop(0)
        node.prefix = self.network.prefix(self.places[node])

    def update_dns(self):
        self.publish([(self.network.address(at), name) for node, at in self.places.items()
                      for name in (node.name, SERVICE)])

    def wait_ready(self, node, seconds):
        """The kubelet probes by address."""
        address = self.network.address(self.places[node]) + ":8091"
        pc.wait_for(f"{node.name} answers /ping", lambda: pc.request(address, "GET", "/ping")[0] // 100 == 2, seconds)

    def install(self):
        for node in self.nodes:
            node.start(wait=False)
        for node in self.nodes:
            self.wait_ready(node, 20)
        for node in self.nodes:
            self.cluster.add_meta(node)
        harness.wait_members(self.nodes, 3)

    def roll(self, cached_seconds):
        for node in reversed(self.nodes):
            node.stop()
            shutil.rmtree(node.dir)
            network.run(*node.prefix, "ip", "link", "set", "eth0", "down")
            self.place(node)
            expiry = threading.Timer(cached_seconds, self.update_dns)
            expiry.start()
            try:
                node.start(wait=False)
                self.wait_ready(node, cached_seconds + 60)
                if expiry.is_alive():
                    raise pc.ClusterError(f"{node.name} was ready before any member could reach it")
            finally:
                expiry.cancel()


class StaleDns(unittest.TestCase):
    def test_a_rollout_loses_nothing_and_a_further_pod_is_new(self):
        with contextlib.ExitStack() as stack:
            pods = Pods(stack, {})
            pods.install()
            pods.cluster.write_one("d-before")
            pods.roll(cached_seconds=30)
            pods.cluster.check_whole(acknowledged=["d-before"])

            further = pods.add(3)
            pods.update_dns()
            further.start(wait=False)
            pods.wait_ready(further, 20)
            self.assertEqual(further.state()["state"], "new")

    def test_with_authentication(self):
        pc.CTL_FLAGS, pc.CTL_ENVIRONMENT = ["-auth-type", "jwt"], {"INFLUXD_CTL_SECRET": auth_test.INTERNAL}
        self.addCleanup(vars(pc).update, CTL_FLAGS=[], CTL_ENVIRONMENT={})
        with contextlib.ExitStack() as stack:
            pods = Pods(stack, auth_test.SETTINGS)
            for node in pods.nodes:
                node.headers = auth_test.bearer(auth_test.INTERNAL)
            pods.install()
            pods.cluster.write_one("d-before")
            pods.roll(cached_seconds=6)
            pods.cluster.check_whole(acknowledged=["d-before"])

    def test_strangers_get_no_credential_and_cannot_prevent_a_bootstrap(self):
        seen = []

        class Stranger(harness.Answering):
            def do_GET(self):
                seen.append((self.path, sorted(self.headers.keys())))
                self.answer(404)

        with private_hosts() as publish, harness.Cluster(0) as cluster, \
                harness.serving(Stranger, ("127.0.0.21", 8091)), harness.serving(Stranger, ("127.0.0.22", 8091)):
            publish([("127.0.0.1", "meta-0.example.test"), ("127.0.0.1", "meta-0.lan"),
                     *((f"127.0.0.{n}", name) for n in (21, 22) for name in ("example.test", "lan"))])
            for name, is_asked in (("meta-0.example.test", False), ("meta-0.lan", True)):
                node = cluster.add_node(name, http=name + ":8091", raft=name + ":8089",
                                        settings={**INSECURE, **rollout.SETTINGS, "internal-shared-secret": "s" * 32})
                node.start()
                if is_asked:
                    pc.wait_for("both strangers are asked", lambda: len(seen) >= 2)
                else:
                    rollout.wait_ready(node)
                    self.assertEqual(seen, [])
                cluster.add_meta(node, bind=node.http)
                rollout.wait_ready(node)
                node.stop()
        self.assertEqual({(path, tuple(keys)) for path, keys in seen}, {("/status", ("Host",))})


if __name__ == "__main__":
    if why_not := enter_namespaces():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    harness.main()
