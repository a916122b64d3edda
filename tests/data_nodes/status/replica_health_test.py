#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Lost replicas appear in health, /metrics, show -v and show-shards -m, on every server."""
import json
import unittest

import scenario
from scenario import data_node, pc


def reasons(server):
    return {reason["code"]: reason for reason in server.get_json("/health")["reasons"]}


class ReplicaHealth(unittest.TestCase):
    def test_a_dead_owner_is_no_replica(self):
        with scenario.Cluster(settings={"gossip-frequency": "250ms"}) as cluster:
            alive, dead = cluster.form().join_data(2)
            # The factor 3 exceeds the number of nodes, which is no fault.
            for name, copies, home in (("kept", 1, alive), ("one", 1, dead), ("three", 3, alive)):
                cluster.create_database(name, copies)
                cluster.must("placement", "together", "-db", name, "-on", home.tcp)
                alive.write(name, data_node.points(20, scenario.START), consistency="all")
            faults = json.loads(cluster.must("-o", "json", "show-shards", "-m"))
            self.assertEqual((faults["total"], faults["shards"]), (3, []))

            dead.kill()
            for server in cluster.nodes:
                pc.wait_for("health reports it", lambda server=server: "shards-unavailable" in reasons(server), 45, 0.1)
                found = reasons(server)["shards-under-replicated"]
                self.assertEqual(found["text"],
                                 f"1 of 3 shards has fewer replicas than the replication factor; down: {dead.tcp}")
                self.assertEqual(found["commands"], ["influxd-ctl show-shards -m"], "no node could take a replica")
                self.assertIn("first add a data node", json.dumps(found))
            metrics = pc.request(cluster.nodes[2].http, "GET", "/metrics")[2].decode()
            for health, count in (("healthy", 1), ("under-replicated", 1), ("unavailable", 1), ("ownerless", 0)):
                self.assertIn(f'almanac_shards{{health="{health}"}} {count}\n', metrics)
            self.assertRegex(metrics, f'almanac_data_node_up{{id="[0-9]+",address="{dead.tcp}"}} 0\n')

            self.assertRegex(cluster.must("show-shards", "-m"),
                             f"one +rp +unavailable +1 +- +{dead.tcp} +-\n"
                             f"[0-9]+ +three +rp +under-replicated +2 +{alive.tcp} +{dead.tcp} +-\n")
            shown = cluster.must("show", "-v")
            self.assertRegex(shown, rf"{alive.tcp} +\S* +up +\S+Z +2 +[1-9][0-9.]* (Ki)?B +-\n")
            self.assertRegex(shown, rf"{dead.tcp} +\S* +down +\S+Z +2 +[1-9][0-9.]* (Ki)?B +-\n")

            dead.start()
            pc.wait_for("health recovers", lambda: reasons(cluster.nodes[1]) == {}, 45, 0.1)


if __name__ == "__main__":
    scenario.main()
