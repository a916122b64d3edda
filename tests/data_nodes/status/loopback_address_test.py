# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes that have joined while their HTTP port was bound to 127.0.0.1, as during the reference's first start.

Each host has a network namespace. The first runs the server and a node, to which that address leads the server.
"""
import dataclasses
import os
import subprocess
import sys
import unittest

import operator_kit as kit
import site_kit
from job_kit import DATABASE, lines
from scenario import pc
from site_kit import network
from status_kit import wait_status

LOOPBACK = "127.0.0.1:8086"


class LoopbackAddress(unittest.TestCase):
    def start_node(self, node, http):
        node.kill()
        node.settings = dataclasses.replace(node.settings, extra={"http": {"bind-address": http}})
        node.start(wait=False)
        pc.wait_for(f"{node.name} runs", node.status, 30)

    def join(self, at, http):
        host = self.network.address(at)
        node = self.cluster.new_data(dataclasses.replace(kit.QUICK, host=host, prefix=self.network.prefix(at)),
                                     (f"{host}:8088", f"{host}:8086"))
        self.start_node(node, http)
        self.cluster.must("add-data", node.tcp)
        return node

    def wait_ok(self):
        wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok", 60)

    def test_the_statistics_of_each_node_are_its_own(self):
        self.network = self.enterContext(network.Network(3))
        self.cluster = self.enterContext(kit.Cluster(1))
        (server,), host = self.cluster.nodes, self.network.address(0)
        server.hostname, server.http, server.raft = host, f"{host}:8091", f"{host}:8089"
        server.prefix, server.settings = self.network.prefix(0), {"allow-insecure": True}
        self.cluster.form()
        local, sender, target = self.join(0, LOOPBACK), self.join(1, LOOPBACK), self.join(2, ":8086")
        self.assertEqual([node["Addr"] for node in self.cluster.metadata()["DataNodes"]],
                         [LOOPBACK, LOOPBACK, target.http])
        wait_status(self.cluster, "the closed port", lambda found: any(
            reason["code"] == "handoff-unknown" and sender.http in reason["text"] for reason in found["reasons"]), 60)
        self.start_node(sender, ":8086")
        sender.wait_up()
        self.wait_ok()  # The local node still listens only on loopback.
        self.assertEqual(server.get_json(f"/data-ready?node={sender.http}")["ready"], True)

        sender.query(f'CREATE DATABASE {DATABASE} WITH REPLICATION 2 NAME "rp"')
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{sender.tcp},{target.tcp}")
        sender.write(DATABASE, lines(range(100)), consistency="all")
        self.network.cut(1, 2)
        sender.write(DATABASE, lines(range(100, 200)))
        pc.wait_for("the sender has a queue", sender.handoff_queues, 30)
        self.assertEqual(self.cluster.ctl("maintenance", "start", sender.tcp, "-wait", "3s").returncode, 1)
        done = subprocess.run([*server.prefix, os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", server.http,
                               "backup", "-wait", "2s", os.path.join(self.cluster.root, "backup")],
                              capture_output=True, text=True, timeout=pc.patiently(90))
        print(done.stdout, done.stderr, file=sys.stderr)
        self.assertRegex(done.stdout + done.stderr, f"{sender.tcp}.* (handoff|queue)")
        self.network.heal()
        self.wait_ok()
        self.cluster.must("remove-data", local.tcp)


if __name__ == "__main__":
    site_kit.main()
