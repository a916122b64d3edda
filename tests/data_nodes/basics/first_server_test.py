# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes keep working when the first meta server is down, empty, or at another address."""
import json
import re
import time
import unittest

import failover_kit as kit
import scenario
from scenario import data_node, harness, pc


class Failover(unittest.TestCase):
    def test_queries_resume_without_the_first_server_and_the_order_is_not_moved_back(self):
        with scenario.Cluster() as cluster:
            cluster.form().join_data(2)
            kit.prepare(cluster)
            first, second, third = cluster.nodes
            shown = [meta["addr"] for meta in second.get_json("/show-cluster")["meta"]]
            first.kill()
            kit.await_new_first(cluster, time.monotonic(), "first server down")
            first.start()
            fourth = cluster.add_node("node4").start()
            cluster.add_meta(fourth, bind=second.http)
            cluster.check_whole()
            self.assertEqual(kit.order_at(first), [second.http, third.http, first.http, fourth.http])
            self.assertEqual([meta["addr"] for meta in second.get_json("/show-cluster")["meta"]],
                             shown + [fourth.http])

    def test_a_node_skips_a_server_in_no_cluster_and_one_that_is_still_joining(self):
        with scenario.Cluster(size=1) as cluster:
            (node,) = cluster.form().join_data(1)
            cluster.create_database("db")
            empty, learner = cluster.add_node("empty").start(), cluster.add_node("learner").start()
            members = [{"raft_id": 1, "http": cluster.nodes[0].http, "raft": cluster.nodes[0].raft},
                       {"raft_id": 9, "http": learner.http, "raft": learner.raft}]
            group = pc.request(cluster.nodes[0].http, "GET", "/ping")[1]["Almanac-Group"]
            enlist = json.dumps({"group_id": group, "raft_id": 9, "members": members})
            self.assertLess(pc.request(learner.http, "POST", "/enlist", enlist)[0], 300)
            for server in (empty, learner):
                for index in (0, 1, 2, 50):
                    status = pc.request(server.http, "GET", f"/?index={index}", headers=kit.AS_DATA_NODE, timeout=5)[0]
                    self.assertEqual(status, 500, f"{server.name}, index {index}")
            self.assertEqual(harness.state_of(empty)["Databases"], [], "other callers are still served")
            node.kill()
            kit.set_meta_servers(node, [empty.http, learner.http, cluster.nodes[0].http])
            self.assertEqual(node.start().databases(), ["db"])

    def test_a_node_removed_by_force_does_not_keep_the_continuous_queries(self):
        with scenario.Cluster(size=1, settings={"lease-duration": "1s"}) as cluster:
            (removed,) = cluster.form().join_data(1)
            kit.prepare(cluster)
            removed.pause()
            cluster.must("remove-data", "-force", removed.tcp)
            removed.resume()
            server = cluster.nodes[0]
            pc.wait_for("the removed node's lease expires",
                        lambda: not server.get_json("/leases")["leases"][0]["held"], 15, 0.1)
            self.assertEqual(data_node.continuous_query_runners([removed], 2), [])
            self.assertEqual(pc.request(server.http, "GET", "/lease?name=continuous_querier&nodeid=0")[0], 400)
            kit.await_queries(cluster.join_data(1), time.monotonic(), kit.QUERIES_AGAIN, "on the new node")

    def test_add_data_names_the_step_after_all_meta_addresses_have_changed(self):
        with scenario.Cluster(size=1) as cluster:
            (node,) = cluster.form().join_data(1)
            server = cluster.nodes[0]
            server.stop()
            server.http, server.raft = (f"{pc.LOOPBACK}:{pc.free_port()}" for _ in range(2))
            server.start()
            pc.wait_for("the new address is on record", lambda: kit.order_at(server) == [server.http])
            refused = cluster.ctl("add-data", node.tcp)
            self.assertNotEqual(refused.returncode, 0)
            step = re.search(r"write (\{.*\}) to client\.json", refused.stderr)
            self.assertTrue(step, refused.stderr)
            node.kill()
            headers = pc.request(server.http, "POST", f"/add-data?addr={node.tcp}")[1]
            self.assertIn("client.json", headers["Almanac-Warning"], "also if the node is down")
            with open(node.client_file, "w", encoding="utf-8") as file:
                file.write(step.group(1))
            kit.await_work([node.start()], time.monotonic(), kit.WORKS_AGAIN, "moved")


if __name__ == "__main__":
    scenario.main()
