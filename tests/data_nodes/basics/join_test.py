# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes join and leave a cluster."""
import concurrent.futures
import os
import unittest

import scenario
from scenario import harness, pc


def listed(cluster):
    return {node["TCPAddr"]: node["ID"] for node in harness.state_of(cluster.leader())["DataNodes"]}


class Join(unittest.TestCase):
    def test_a_joined_node_is_listed_and_saves_the_meta_servers_in_their_order(self):
        with scenario.Cluster() as cluster:
            cluster.form()
            node = cluster.new_data().start()
            self.assertEqual(node.status()["nodeStatus"], "disjoined")
            self.assertEqual(node.saved_meta_servers(), [])
            cluster.must("add-data", node.tcp)
            self.assertEqual(node.status()["nodeStatus"], "joined")
            self.assertEqual(list(listed(cluster)), [node.tcp])
            order = [meta["Addr"] for meta in harness.state_of(cluster.leader())["MetaNodes"]]
            self.assertEqual(node.meta_servers(), order)
            self.assertEqual(node.saved_meta_servers(), order)
            pc.wait_for("the node has announced its version",
                        lambda: cluster.nodes[0].get_json("/show-cluster")["data"][0]["version"], 15, 0.2)

    def test_a_node_that_lost_client_json_is_attached_again_under_its_id(self):
        with scenario.Cluster(size=1) as cluster:
            (node,) = cluster.form().join_data(1)
            before = listed(cluster)
            node.kill()
            os.remove(node.client_file)
            self.assertEqual(node.start().status()["nodeStatus"], "disjoined")
            cluster.must("add-data", node.tcp)
            self.assertEqual(node.status()["nodeStatus"], "joined")
            self.assertEqual(listed(cluster), before)

    def test_a_removed_node_forgets_the_cluster_and_can_join_again(self):
        with scenario.Cluster(size=1) as cluster:
            stays, leaves = cluster.form().join_data(2)
            cluster.create_database("db")
            stays.write("db", scenario.data_node.points(8, scenario.START), consistency="all")
            former = listed(cluster)[leaves.tcp]
            cluster.must("remove-data", leaves.tcp)
            self.assertEqual(list(listed(cluster)), [stays.tcp])
            pc.wait_for("the node has reset itself", lambda: leaves.databases(timeout=2) == [], 30, 0.1)
            cluster.create_database("later")
            self.assertEqual(leaves.saved_meta_servers(), [])
            self.assertEqual(stays.count("db"), 8)
            leaves.wait_up()
            cluster.must("add-data", leaves.tcp)
            self.assertGreater(listed(cluster)[leaves.tcp], former)
            cluster.wait_for_count("db", 8)

    def test_add_data_waits_for_the_first_add_meta(self):
        with scenario.Cluster(size=2) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            first, second = (server.start() for server in cluster.nodes)
            node = cluster.new_data().start()
            # The first server already calls itself the leader while it waits for the second.
            second.pause()
            founding = pool.submit(pc.request, first.http, "POST", "/join?addr=" + second.http, timeout=60)
            pc.wait_for("the bootstrap has begun", lambda: first.status()["leader"])
            self.add_before_a_server_is_listed(cluster, pool, node, second.resume)
            self.assertEqual(founding.result()[0], 200)

    def test_add_data_waits_while_the_leader_is_not_listed(self):
        with scenario.Cluster(size=1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            (server,) = cluster.form().nodes
            node = cluster.new_data().start()
            cluster.write_command("DeleteMetaNode", ID=cluster.metadata()["MetaNodes"][0]["ID"])
            self.assertIn("run influxd-ctl add-meta", cluster.ctl("add-data", node.tcp).stderr)
            self.add_before_a_server_is_listed(cluster, pool, node, lambda: cluster.add_meta(server))

    def add_before_a_server_is_listed(self, cluster, pool, node, list_a_server):
        adding = pool.submit(cluster.must, "add-data", node.tcp)
        concurrent.futures.wait([adding], timeout=1)
        told_early = node.meta_servers()
        list_a_server()
        adding.result()
        self.assertFalse(told_early)
        self.assertIn(cluster.nodes[0].http, node.saved_meta_servers())
        cluster.create_database("db")
        node.write("db", scenario.data_node.points(8, scenario.START))
        self.assertEqual(node.count("db"), 8)


if __name__ == "__main__":
    scenario.main()
