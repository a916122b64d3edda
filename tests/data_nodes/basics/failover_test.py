# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes keep working when the leader of the meta servers fails."""
import unittest

import scenario
from scenario import DAY, START, data_node


class Failover(unittest.TestCase):
    def test_writes_to_new_shard_groups_and_statements_survive_the_leader(self):
        with scenario.Cluster() as cluster:
            nodes = cluster.form().join_data(2)
            cluster.create_database("db")
            nodes[0].write("db", data_node.points(10, START), consistency="all")
            leader = cluster.leader()
            leader.kill()
            for day, node in enumerate(nodes, 1):
                node.write("db", data_node.points(10, START + day * DAY), consistency="all", timeout=40)
            cluster.create_database("later")
            cluster.wait_for_count("db", 30)
            leader.start()
            cluster.check_whole(acknowledged=["db", "later"])

    def test_one_node_runs_continuous_queries_and_another_takes_over(self):
        with scenario.Cluster(size=1, settings={"lease-duration": "3s"}) as cluster:
            nodes = cluster.form().join_data(2)
            cluster.create_database("db")
            nodes[0].create_continuous_query("db")
            (holder,) = data_node.continuous_query_runners(nodes, 20)
            (other,) = (node for node in nodes if node is not holder)
            self.assertEqual(data_node.continuous_query_runners([other], 1.5), [])
            holder.kill()
            self.assertEqual(data_node.continuous_query_runners([other], 20), [other])

    def test_no_continuous_query_runs_without_a_meta_server(self):
        with scenario.Cluster(size=1) as cluster:
            (node,) = cluster.form().join_data(1)
            cluster.create_database("db")
            node.create_continuous_query("db")
            self.assertEqual(data_node.continuous_query_runners([node], 20), [node])
            cluster.nodes[0].kill()
            # A query that already had the lease may still finish.
            scenario.pc.wait_for("the queries stop", lambda: not data_node.continuous_query_runners([node], 1.5), 5)


if __name__ == "__main__":
    scenario.main()
