# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An emptied server does not pass for a new one when its restart also changes settings, or the network is late."""
import os
import shutil
import socket
import ssl
import sys
import time
import unittest

import harness
import process_cluster as pc
import rollout
from joining_test import is_whole

sys.path.append(os.path.join(harness.ROOT, "tests", "mission"))
from tls_test import Authority  # noqa: E402

SINGLE = ["-single-server"]


class Case(unittest.TestCase):
    def assert_fails_ping(self, node):
        """For longer than the bootstrap delay."""
        node.wait_up()
        deadline = time.monotonic() + 2.5
        while time.monotonic() < deadline:
            self.assertEqual((rollout.ping(node), node.state()["state"]), (503, "new"))
            time.sleep(0.1)

    def assert_stay_new(self, nodes):
        """For longer than the turns of three founders."""
        deadline = time.monotonic() + 10
        while time.monotonic() < deadline:
            self.assertEqual({node.state()["state"] for node in nodes}, {"new"})
            time.sleep(0.1)

    def trust(self, authority):
        pc.TLS_CONTEXT = authority and ssl.create_default_context(cafile=authority.file)
        self.addCleanup(setattr, pc, "TLS_CONTEXT", None)


class ChangedSettings(Case):
    def test_tls_turned_on(self):
        with harness.Cluster(settings={**rollout.SETTINGS, "raft-shared-secret": "between members"}) as cluster:
            victim = cluster.form().nodes[2]
            authority = Authority(cluster.root, "ours")
            victim.settings = {**rollout.SETTINGS, **authority.settings("victim")}
            self.trust(authority)
            rollout.restart_empty(victim)
            self.assert_fails_ping(victim)

    def test_another_authority_and_tls_turned_off(self):
        with harness.Cluster() as cluster:
            old, new = Authority(cluster.root, "old"), Authority(cluster.root, "new")
            for node in cluster.nodes:
                node.settings = {**rollout.SETTINGS, **old.settings(node.name), "join": [n.http for n in cluster.nodes]}
            self.trust(old)
            harness.wait_members(cluster.start_all().nodes, 3, 30)
            pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 30)
            victim = cluster.nodes[2]
            for authority in (new, None):
                victim.settings = {**rollout.SETTINGS, **(authority.settings("victim") if authority else {})}
                self.trust(authority)
                rollout.restart_empty(victim)
                self.assert_fails_ping(victim)

    def test_another_raft_port(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            victim = cluster.form().nodes[2]
            victim.raft = f"{pc.LOOPBACK}:{pc.free_port()}"
            rollout.restart_empty(victim)
            self.assert_fails_ping(victim)

    def test_probes_of_the_raft_port_are_not_calls(self):
        with harness.Cluster(1, settings=rollout.SETTINGS) as cluster:
            node = cluster.start_all().nodes[0]
            host, port = node.raft.split(":")
            for probe in (b"", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"):
                with socket.create_connection((host, int(port)), 5) as connection:
                    connection.sendall(probe)
            self.assertEqual(rollout.ping(node), 200)


class JoinList(Case):
    def test_a_peer_that_times_out_may_hold_the_cluster(self):
        with harness.Cluster(1) as cluster, socket.create_server((pc.LOOPBACK, 0)) as silent:
            node = cluster.nodes[0]
            node.settings = {**rollout.SETTINGS, "join": [node.http, f"{pc.LOOPBACK}:{silent.getsockname()[1]}"]}
            self.assert_fails_ping(node.start())

    def test_servers_started_in_turn_form_a_cluster(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.settings = {**rollout.SETTINGS, "join": [n.http for n in cluster.nodes]}
                rollout.wait_ready(node.start())
                self.assertEqual(node.state()["state"], "member" if node is cluster.nodes[2] else "new")
            harness.wait_members(cluster.nodes, 3, 30)
            pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 20)

    def form_by_list(self, cluster):
        for node in cluster.nodes:
            node.settings = {**rollout.SETTINGS, "join": [n.http for n in cluster.nodes]}
        harness.wait_members(cluster.start_all().nodes, 3, 30)
        pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 20)
        for node in cluster.nodes:
            node.kill()

    def test_an_emptied_majority_waits_for_the_server_that_has_its_files(self):
        with harness.Cluster() as cluster:
            self.form_by_list(cluster)
            emptied = cluster.nodes[:2]
            for node in emptied:
                shutil.rmtree(node.dir)
                node.start()
            self.assert_stay_new(emptied)
            self.assertIn("all 3 servers must be up", cluster.ctl("health", bind=emptied[0].http).stdout)

    def test_emptied_servers_found_nothing_under_a_data_node(self):
        with harness.Cluster() as cluster:
            self.form_by_list(cluster)
            for node in cluster.nodes:
                shutil.rmtree(node.dir)
            first, _, last = cluster.start_all().nodes
            polled = pc.request(last.http, "GET", "/?index=7", headers={"User-Agent": "InfluxDB Meta Client"})
            self.assertEqual(polled[0], 500)
            self.assert_stay_new(cluster.nodes)
            # It shows the last attempt's cause, which differs if that attempt met another server's.
            pc.wait_for("health names the cause",
                        lambda: "a data node of an existing cluster" in cluster.ctl("health", bind=first.http).stdout)
            cluster.add_meta(first, bind=first.http)
            harness.wait_members(cluster.nodes, 3, 60)


class SingleServerFlag(Case):
    def test_a_new_server_holds_requests_until_it_has_bootstrapped(self):
        with harness.Cluster(1, settings=rollout.SETTINGS) as cluster:
            began = time.monotonic()
            node = cluster.nodes[0].start(wait=False, args=SINGLE)
            pc.wait_for("it runs", lambda: pc.request(node.http, "GET", "/live")[0] // 100 == 2)
            self.assertEqual(len(harness.state_of(node)["MetaNodes"]), 1)
            self.assertGreaterEqual(time.monotonic() - began, 1.5)

    def test_members_that_carry_the_flag_keep_the_metadata(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            cluster.form().write_one("d-1")
            for node in cluster.nodes:
                node.stop()
                shutil.rmtree(node.dir)
                rollout.wait_ready(node.start(wait=False, args=SINGLE))
            cluster.check_whole(acknowledged=["d-1"])

    def test_a_called_server_without_a_quorum_bootstraps_nothing(self):
        with harness.Cluster(2, settings=rollout.SETTINGS) as cluster:
            victim = cluster.form().nodes[1]
            victim.stop()
            shutil.rmtree(victim.dir)
            self.assert_fails_ping(victim.start(args=SINGLE))


if __name__ == "__main__":
    harness.main()
