# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes recover from a long time without a leader, a missed reorder, and a frozen first meta server."""
import time
import unittest

import failover_kit as kit
import scenario
from scenario import data_node, pc

LEADERLESS_SECONDS = 20
QUERIES_AFTER_ELECTION = 5


class Outage(unittest.TestCase):
    def check_leaderless(self, stopped, restarted):
        with scenario.Cluster() as cluster:
            cluster.form().join_data(1)
            kit.prepare(cluster)
            (other,) = cluster.join_data(1)
            other.kill()
            for at in stopped:
                cluster.nodes[at].kill()
            began = time.monotonic()
            self.assertEqual(other.start().databases(), ["db"], "a data node starts without a quorum")
            self.assertEqual(data_node.continuous_query_runners(
                cluster.data, began + LEADERLESS_SECONDS - time.monotonic()), [])
            cluster.nodes[restarted].start()
            cluster.leader()
            elected = time.monotonic()
            kit.await_queries(cluster.data, elected, QUERIES_AFTER_ELECTION, f"after the election, {stopped} were down")
            kit.await_work(cluster.data, elected, kit.WORKS_AGAIN, "elected")

    def test_queries_resume_after_the_first_server_was_alone(self):
        self.check_leaderless(stopped=(1, 2), restarted=1)

    def test_queries_resume_while_the_first_server_stays_down(self):
        self.check_leaderless(stopped=(0, 1), restarted=1)

    def test_a_node_that_was_down_during_the_reorder_adopts_it_at_its_start(self):
        with scenario.Cluster() as cluster:
            (node,) = cluster.form().join_data(1)
            kit.prepare(cluster)
            first, second, _ = cluster.nodes
            node.kill()
            first.kill()
            pc.wait_for("another server is first", lambda: kit.order_at(second)[0] != first.http, 20, 0.1)
            index = second.state()["index"]
            node.start()
            kit.await_new_first(cluster, time.monotonic(), "restarted")
            self.assertEqual(second.state()["index"], index, "no change of the metadata has helped")
            with self.assertRaises(TimeoutError, msg="later polls are held as usual"):
                pc.request(second.http, "GET", f"/?index={index}", headers=kit.AS_DATA_NODE, timeout=0.5)

    def test_a_frozen_first_server_loses_its_place_and_releases_the_nodes_when_it_is_killed(self):
        with scenario.Cluster() as cluster:
            cluster.form().join_data(2)
            kit.prepare(cluster)
            first, second, _ = cluster.nodes
            first.pause()
            pc.wait_for("another server is first", lambda: kit.order_at(second)[0] != first.http, 20, 0.1)
            # The kernel keeps a frozen process's connections open, so only its end can release the data nodes.
            first.kill()
            began = time.monotonic()
            kit.await_work(cluster.data, began, kit.WORKS_AGAIN, "killed")
            kit.await_new_first(cluster, began, "killed")


if __name__ == "__main__":
    scenario.main()
