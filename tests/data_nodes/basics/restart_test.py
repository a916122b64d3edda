# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""No acknowledged point or statement is lost when data nodes or meta servers restart."""
import unittest

import scenario
from scenario import DAY, START, data_node


class Restart(unittest.TestCase):
    def test_data_nodes_keep_their_points_and_receive_those_that_they_missed(self):
        with scenario.Cluster(size=1) as cluster:
            first, second = cluster.form().join_data(2)
            cluster.create_database("db")
            first.write("db", data_node.points(20, START), consistency="all")
            second.kill()
            first.write("db", data_node.points(20, START + DAY))
            # The points may be queued only after the write is acknowledged. This write returns once they are queued.
            with self.assertRaisesRegex(data_node.RequestError, "partial write"):
                first.write("db", data_node.points(20, START + DAY), consistency="all")
            first.stop()
            second.start()
            self.assertEqual(second.status()["nodeStatus"], "joined")
            self.assertEqual(second.count("db"), 20)
            first.start()
            cluster.wait_for_count("db", 40)

    def test_data_nodes_serve_while_all_meta_servers_restart(self):
        with scenario.Cluster() as cluster:
            first, second = cluster.form().join_data(2)
            cluster.create_database("db")
            first.write("db", data_node.points(10, START), consistency="all")
            cluster.wait_for_count("db", 10)
            for server in cluster.nodes:
                server.kill()
            second.write("db", data_node.points(10, START + DAY // 2), consistency="all")
            self.assertEqual(first.count("db"), 20)
            # A joined node cannot start until a meta server sends it the metadata.
            second.kill()
            second.start(wait=False)
            with self.assertRaisesRegex(scenario.pc.ClusterError, "not within"):
                second.wait_up(scenario.pc.Exactly(1.5))
            cluster.start_all()
            second.wait_up()
            second.write("db", data_node.points(10, START + DAY), consistency="all", timeout=40)
            cluster.wait_for_count("db", 30)
            cluster.check_whole(acknowledged=["db"])


if __name__ == "__main__":
    scenario.main()
