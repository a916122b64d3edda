# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""No client that obeys /data-ready reads the stale copy of an owner that has been away.

ALMANAC_MINUTES sets the length of the healthy run; the default is 10.
"""
import dataclasses
import os
import shutil
import time
from unittest import mock

import gateway_kit
import scenario
import shipped_kit
import volume_kit
from job_kit import DATABASE, lines
from scenario import data_node, pc

HEALTHY_SECONDS = 60 * float(os.environ.get("ALMANAC_MINUTES", "10"))


class Case(gateway_kit.GatewayCase):
    def begin_with_asker(self, **settings):
        """Three servers, and a node that will own nothing."""
        extra = {**gateway_kit.SLOW_HANDOFF, "coordinator": {"write-timeout": "2s"}}
        self.form(data_node.Settings(index="tsi1", extra=extra, **settings), volume_kit.REFILLING, 3)
        servers = ",".join(server.http for server in self.cluster.nodes)
        self.enterContext(mock.patch.dict(os.environ, INFLUXD_GATEWAY_META_SERVERS=servers))
        self.asker = self.add()
        self.cluster.create_database(DATABASE, 2)

    def add_owners(self):
        owners = self.cluster.join_data(2, self.settings)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in owners))
        volume_kit.write_to_all(owners[0], range(10))
        self.points = 10
        return owners

    def write(self, node):
        node.write(DATABASE, lines(range(self.points, self.points + 50)))
        self.points += 50

    def assert_right_until(self, returned, reason):
        """Counts through every ready node, for at least 6 s, and until the returned node has that readiness.

        Returns how many shards its gateway has refused in each round.
        """
        began, refused = time.monotonic(), []
        while time.monotonic() < began + 6 or self.readiness(returned.tcp) != reason:
            self.assertLess(time.monotonic(), began + 120)
            for node in self.cluster.data:
                if node is self.asker or self.readiness(node.tcp) == "ok":
                    self.assertEqual(node.count(DATABASE), self.points, f"{node.name}, {time.monotonic() - began} s")
            self.assertEqual(self.asker.bypassed().count(DATABASE), self.points)
            refused.append(returned.gateway.metrics()["shards_behind"])
            time.sleep(0.02)
        self.assertGreater(returned.gateway.refusals("behind"), 0)
        return refused


class Returns(Case):
    def test_a_reinstalled_host(self):
        self.begin_with_asker()
        other, owner = self.add_owners()
        self.cluster.let_the_leader_see()
        owner.gateway.kill()
        owner.kill()
        owner.wipe()
        shutil.rmtree(owner.meta_dir)
        self.write(other)
        owner.start()
        refused = self.assert_right_until(owner, "unknown")
        # The refill disowns the copy meanwhile, and the asker can learn that later than the gateway.
        self.assertEqual(refused, sorted(refused))
        self.cluster.must("add-data", owner.tcp)
        self.assert_right_until(owner, "ok")

    def test_a_paused_host(self):
        self.begin_with_asker()
        other, owner = self.add_owners()
        self.cluster.let_the_leader_see()
        for seconds in (25, 14):
            self.wait_readiness(owner, "ok")
            pc.wait_for("the gateway serves", lambda: not owner.gateway.metrics()["shards_behind"], 60)
            owner.pause()
            owner.gateway.pause()
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                self.write(other)
                time.sleep(1)
            owner.resume()
            owner.gateway.resume()
            self.assert_right_until(owner, "ok")

    def test_a_restart_right_after_add_data(self):
        for leader in (0, 1):   # add-data goes to the first server.
            with self.subTest(leader=leader):
                self.begin_with_asker(announce_interval="20s")
                if leader:
                    self.cluster.must("transfer-leader", self.cluster.nodes[leader].http)
                other, owner = self.add_owners()
                owner.kill()
                self.write(other)
                owner.start()
                self.assert_right_until(owner, "ok")

    def test_absent_servers_cost_one_wait(self):
        self.begin_with_asker()
        owners = self.add_owners()
        self.cluster.wait_for_count(DATABASE, self.points)
        for server in self.cluster.nodes:
            server.kill()
        pc.wait_for("the verdicts expire", lambda: not any(
            node.gateway.metrics()["has_verdict"] for node in owners), 60, 0.5)
        self.assertEqual({node.count(DATABASE) for node in [self.asker, self.asker.bypassed()] * 25}, {self.points})


class Healthy(Case):
    def test_a_busy_cluster_keeps_every_node_ready(self):
        self.form(dataclasses.replace(shipped_kit.SETTINGS, index="tsi1"), volume_kit.REFILLING, 3)
        nodes = self.cluster.join_data(4, self.settings)
        self.cluster.create_database(DATABASE, 2)
        load, deadline = self.cluster.load(nodes, 10), time.monotonic() + HEALTHY_SECONDS
        with load:
            while time.monotonic() < deadline:
                for node in nodes:
                    self.assertEqual([self.readiness(each.tcp) for each in nodes], ["ok"] * 4)
                    node.query("SELECT count(v) FROM load WHERE time > now() - 1m", DATABASE)
                    time.sleep(0.3)
        self.cluster.wait_complete(load, 120)
        self.assertEqual([node.gateway.refusals("behind") for node in nodes], [0] * 4)
        self.assertNotIn("data-node.restart", self.cluster.must("events"))
        print(f"{len(load.acknowledged)} points")


if __name__ == "__main__":
    scenario.main()
