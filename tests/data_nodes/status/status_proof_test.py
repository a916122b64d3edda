# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the status and the list of strays rest on: current metadata, and the data nodes' statistics."""
import os
import time
import unittest

import operator_kit as kit
import scenario
from operator_kit import DATABASE
from scenario import START, data_node, pc
from status_kit import codes, status, wait_status, wait_verified

QUICK = {"verify-interval": "36s"}


def metrics_of(server):
    return pc.request(server.http, "GET", "/metrics")[2].decode()


class Proof(unittest.TestCase):
    def test_a_server_with_old_metadata_lists_no_strays(self):
        with kit.Cluster(3) as cluster:
            (node,) = cluster.begin(1)
            behind = next(server for server in cluster.nodes[1:] if server is not cluster.leader())
            behind.stop()
            cluster.create_database("new")
            node.write("new", data_node.points(10, START))
            for server in cluster.nodes:
                server.kill()
            behind.start()
            pc.wait_for("the refusal", lambda: b"like stray" in pc.request(behind.http, "GET", "/strays")[2], 30)
            done = cluster.ctl("strays", bind=behind.http)
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertIn("has no leader", done.stderr)
            pc.wait_for("the node's listing", lambda: "almanac_data_node_bytes" in metrics_of(behind), 30)
            self.assertNotIn("almanac_data_node_stray_copies", metrics_of(behind))

    def test_a_node_that_is_added_again_without_a_restart_is_ok(self):
        with kit.Cluster(1, QUICK) as cluster:
            first, second = cluster.begin(2)
            first.write(DATABASE, data_node.points(10, START), consistency="all")
            cluster.must("remove-data", second.tcp)
            pc.wait_for("it has left", lambda: not second.meta_servers() and b'"httpd"' not in second.request(
                "GET", "/debug/vars")[1], 30, 0.2)
            cluster.must("add-data", second.tcp)
            found = wait_status(cluster, "ok", lambda found: found["verdict"] == "ok")
            self.assertEqual(["workload" in node for node in found["data_nodes"]], [True, True])

    def test_the_leader_shows_each_nodes_workload(self):
        with kit.Cluster(1, QUICK) as cluster:
            first, _ = cluster.begin(2)
            (server,) = cluster.nodes
            wait_status(cluster, "the first statistics", lambda found: found["verdict"] == "ok")
            first.write(DATABASE, data_node.points(800, START), consistency="all")
            first.count(DATABASE)
            wait_verified(cluster)
            found = wait_status(cluster, "rates", lambda found: all(
                node["workload"].get("points_per_second") for node in found["data_nodes"]), 45)
            self.assertEqual((found["statistics"], found["unchecked"]), ("on", []))
            loads = [node["workload"] for node in found["data_nodes"]]
            self.assertEqual([(load["series"], load["failed_writes_per_second"]) for load in loads], [(8, 0)] * 2)
            self.assertGreater(loads[0]["queries_per_second"], 0)
            self.assertRegex(metrics_of(server), f'almanac_data_node_series{{id="[0-9]+",address="{first.tcp}"}} 8\n')
            self.assertEqual([bool(node["samples"]) for node in server.get_json("/workload")["data_nodes"]], [True] * 2)

    def test_a_node_that_receives_a_long_upload_of_ours_is_busy_but_no_fault(self):
        with kit.Cluster(1, {"merge-read-rate": "40000"}) as cluster:
            (source,) = cluster.begin(1, 1)
            source.write(DATABASE, [f'm v="{os.urandom(5000).hex()}" {START + n}' for n in range(150)])
            (destination,) = cluster.join_data(1, kit.QUICK)
            cluster.must("move-shard", source.tcp, destination.tcp, "1", "-y")
            wait_status(cluster, "the upload", lambda found: found["data_nodes"][1]["state"] == "busy", 120, 1)
            until = time.monotonic() + 28  # Beyond the time in which a listing fails.
            while time.monotonic() < until:
                found = status(cluster)
                self.assertEqual((found["reasons"], found["data_nodes"][1]["state"]), ([], "busy"))
                time.sleep(2)

    def test_without_statistics_the_status_says_what_it_did_not_check(self):
        guarded = data_node.Settings(auth=True, extra={"http": {"pprof-auth-enabled": True}})
        for keys, expected in (({"verify-interval": "0s"}, set()), ({"node-statistics": "off"}, set()),
                               ({"verify-interval": "0s", "node-statistics": "on"}, {"handoff-unknown"})):
            with self.subTest(keys), kit.Cluster(1, keys) as cluster:
                cluster.form().write_command("CreateUser", Name="admin", Hash="x", Admin=True)
                (node,) = cluster.join_data(1, guarded)
                pc.wait_for("it hides them", lambda node=node: node.request("GET", "/debug/vars")[0] == 401)
                found = wait_status(cluster, "the verdict", lambda found, expected=expected: codes(found) == expected)
                self.assertEqual("hinted handoff" in found["unchecked"], not expected)

    def test_a_node_that_returns_after_a_long_outage_is_not_silent(self):
        with scenario.Cluster(1, {"announcement-expiration": "1s", "gossip-frequency": "250ms"}) as cluster:
            (node,) = cluster.form().join_data(1, data_node.Settings(announce_interval="1h"))
            self.assertEqual(status(cluster)["data_nodes"][0]["state"], "up")
            node.kill()
            wait_status(cluster, "it is down", lambda found: codes(found) == {"data-node-down"})
            pc.wait_for("it is silent", lambda: "silent-nodes" in codes(cluster.nodes[0].get_json("/health")))
            node.start()
            wait_status(cluster, "ok before its first announcement", lambda found: found["verdict"] == "ok", 20)


if __name__ == "__main__":
    scenario.main()
