# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes keep working while the meta servers restart on empty volumes."""
import concurrent.futures
import threading
import unittest

import scenario
from scenario import data_node, harness, pc

import rollout


def write_until(ending, node):
    """Each batch needs a new shard group, and so the meta servers. Returns the number of acknowledged points."""
    day = 0
    while not ending.wait(0.2):
        batch = data_node.points(8, scenario.START + day * scenario.DAY)

        def is_written(batch=batch):
            node.write("db", batch, consistency="all")   # Repeating a batch overwrites the same points.
            return True
        pc.wait_for("a batch is written", is_written, 30, 0.1)
        day += 1
    return 8 * day


class Rollout(unittest.TestCase):
    def test_two_rollouts_lose_no_database_and_no_point(self):
        with scenario.Cluster(settings=rollout.SETTINGS) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            nodes = cluster.form().join_data(2)
            cluster.create_database("db")
            servers = sorted(nodes[0].meta_servers())
            listed = {n["Addr"]: n["ID"] for n in harness.state_of(cluster.leader())["MetaNodes"]}
            ending = threading.Event()
            writer = pool.submit(write_until, ending, nodes[0])
            try:
                for meta in cluster.nodes * 2:
                    rollout.roll([meta])
                    for node in nodes:
                        self.assertIn("db", node.databases())
            finally:
                ending.set()
            written = writer.result()
            self.assertGreater(written, 0)
            cluster.create_database("after")
            nodes[1].kill()
            nodes[1].start()
            for node in nodes:
                pc.wait_for(f"{node.name} reads all points", lambda node=node: node.count("db") == written, 30, 0.2)
                self.assertEqual(sorted(node.meta_servers()), servers)
            self.assertEqual({n["Addr"]: n["ID"] for n in cluster.check_whole()["MetaNodes"]}, listed)


if __name__ == "__main__":
    scenario.main()
