# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl status through outages, a refused token and an incomplete replica."""
import concurrent.futures
import dataclasses
import json
import time
import unittest
from unittest import mock

import operator_kit as kit
import scenario
import access_kit
from scenario import START, data_node, pc
from status_kit import codes, status, wait_status, wait_verified

QUICK = {"verify-interval": "36s"}


def events(cluster, action):
    return [json.loads(line)["object"] for line in cluster.must("events", "-action", action, "-o", "json").splitlines()]


class Status(unittest.TestCase):
    def test_a_leader_that_hands_over_meanwhile_does_not_answer(self):
        with kit.Cluster(3) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            cluster.begin(2)[0].pause()   # The leader waits for this node before it answers.
            old = cluster.leader()
            asked = pool.submit(status, cluster, old)
            time.sleep(0.5)
            cluster.must("transfer-leader", next(each.http for each in cluster.nodes if each is not old))
            found = asked.result()
            self.assertEqual([each["http_address"] for each in found["servers"] if each["role"] == "leader"],
                             [found["reported_by"]])

    def test_from_ok_to_no_quorum_to_unknown(self):
        with kit.Cluster(3, QUICK) as cluster:
            nodes = cluster.begin(4)
            cluster.fill(3)
            found = wait_verified(cluster)
            self.assertEqual((found["survives"], found["shards"]["verified"]), ({"servers": 1, "data_nodes": 1}, 3))

            first, second = cluster.shards(kit.DATABASE)[1]
            first.kill()
            found = status(cluster)
            self.assertEqual((found["verdict"], found["survives"]["data_nodes"]), ("warning", 0))
            self.assertEqual(codes(found), {"data-node-down", "shards-under-replicated"})
            second.kill()
            answers = [status(cluster, server) for server in cluster.nodes]
            self.assertEqual([(each["verdict"], each["reported_by"], each["shards"]) for each in answers],
                             [("critical", cluster.leader().http, answers[0]["shards"])] * 3)
            self.assertEqual(answers[0]["reasons"][0]["code"], "shards-unavailable")
            self.assertEqual(cluster.ctl("health").returncode, 0, "health keeps its exit statuses")
            pc.wait_for("events", lambda: set(events(cluster, "data-node.down")) == {first.tcp, second.tcp}, 30, 0.3)

            old = cluster.leader()
            old.kill()
            for node in (first, second):
                node.start()
            found = wait_status(cluster, "only the server is down", lambda found: codes(found) == {"peer-down"})
            self.assertEqual(found["reasons"][0]["commands"],
                             [f"influxd-ctl remove-meta -force -tcpAddr {old.raft} {old.http}"])
            self.assertEqual(found["survives"]["servers"], 0)
            pc.wait_for("both have returned", lambda: len(events(cluster, "data-node.up")) == 2, 30, 0.3)
            self.assertEqual(len(events(cluster, "data-node.down")), 2, "the new leader repeats no event")
            self.assertEqual(events(cluster, "leader.elect")[-1], found["reported_by"])
            self.assertEqual(len(found["data_nodes"]), len(nodes))

            next(server for server in cluster.nodes if server.alive() and server.http != found["reported_by"]).kill()
            found = status(cluster)  # At once: the leader has not noticed the loss yet.
            self.assertEqual((found["verdict"], found["reasons"][0]["code"]), ("critical", "no-leader"))
            self.assertEqual(sorted(server["state"] for server in found["servers"]), ["down", "down", "up"])
            for server in cluster.nodes:
                server.kill()
            self.assertEqual(cluster.ctl("-timeout", "1s", "status").returncode, 3)

    def test_nodes_with_a_refused_token_are_not_down(self):
        settings = {**access_kit.SETTINGS, "announcement-expiration": "2s", "gossip-frequency": "250ms"}
        with access_kit.formed(scenario.Cluster(1, settings)) as cluster:
            nodes = cluster.join_data(2, data_node.Settings(meta_secret=access_kit.INTERNAL, announce_interval="300ms"))
            cluster.create_database("db")
            nodes[0].write("db", data_node.points(20, START), consistency="all")
            (server,) = cluster.nodes
            server.stop()
            server.settings = {**server.settings, "internal-shared-secret": "another secret"}
            with mock.patch.object(access_kit, "INTERNAL", "another secret"), \
                    mock.patch.object(pc, "CTL_FLAGS", ["-secret", "another secret"]):
                server.headers = access_kit.bearer()
                server.start()
                # Nothing makes the server ask the nodes here.
                pc.wait_for("the server has heard of both", lambda: [
                    (node["state"], node["bytes"] > 0)
                    for node in server.get_json("/data-nodes")["nodes"]] == [("refused", True)] * 2, 30, 0.2)
                self.assertEqual(codes(server.get_json("/health")), {"token-refused"})
                found = status(cluster)
            self.assertEqual((found["verdict"], codes(found)), ("warning", {"token-refused"}))
            self.assertIn("token", found["data_nodes"][0]["problem"])

    def test_a_node_that_starts_with_a_wrong_token_is_told_from_a_dead_one(self):
        with access_kit.formed(scenario.Cluster(1, access_kit.SETTINGS)) as cluster:
            refused, dead = cluster.join_data(2, data_node.Settings(meta_secret=access_kit.INTERNAL))
            cluster.create_database("db", 1)
            cluster.must("placement", "together", "-db", "db", "-on", refused.tcp)
            refused.write("db", data_node.points(20, START), consistency="all")
            refused.kill()
            refused.settings = dataclasses.replace(refused.settings, meta_secret="wrong")
            refused.start(wait=False)
            found = wait_status(cluster, "it is refused", lambda found: "token-refused" in codes(found))
            self.assertEqual(codes(found), {"token-refused", "shards-unavailable"})
            self.assertIn(f"running but refused: {refused.tcp}", found["reasons"][0]["text"])
            self.assertNotIn("backup", str(found["reasons"]))
            dead.kill()
            self.assertEqual([node["state"] for node in status(cluster)["data_nodes"]], ["refused", "down"])

    def test_heal_refills_an_emptied_node_that_has_taken_writes(self):
        with kit.Cluster(1, QUICK) as cluster:
            whole, emptied = cluster.begin(2)
            whole.write(kit.DATABASE, data_node.points(2000, START), consistency="all")
            wait_verified(cluster)
            emptied.kill()
            emptied.lose_shards(kit.DATABASE)
            emptied.start()
            pc.wait_for("a write reaches both", lambda: not whole.write(
                kit.DATABASE, data_node.points(10, START + 2000 * 10**9), consistency="all"))
            found = wait_status(cluster, "it is found", lambda found: "replicas-incomplete" in codes(found))
            self.assertEqual((found["verdict"], found["shards"]["under_replicated"]), ("warning", 1))
            self.assertIn(f"Shard 1: incomplete on {emptied.tcp}\n", cluster.must("show-shards", "-m"))
            self.assertIn('almanac_shards_compared{result="incomplete"} 1\n',
                          pc.request(cluster.nodes[0].http, "GET", "/metrics")[2].decode())
            self.assertEqual(emptied.bypassed().count(kit.DATABASE), 10)

            self.assertIn(f"the replica on {emptied.tcp} is incomplete", cluster.must("heal", "-y", "-wait", "1m"))
            self.assertEqual(emptied.bypassed().count(kit.DATABASE), 2010)
            self.assertEqual(status(cluster)["verdict"], "ok")
            wait_verified(cluster)


if __name__ == "__main__":
    scenario.main()
