# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Every running data node knows a change of the schema when its statement returns. ALMANAC_ROUNDS sets the length."""
import contextlib
import itertools
import os
import statistics
import time
import unittest

import influxdb
import scenario
from influxdb.exceptions import InfluxDBClientError
from scenario import START, data_node, pc

ROUNDS = int(os.environ.get("ALMANAC_ROUNDS", "100"))
#: The leader waits this long for a node that hangs.
PATIENCE = 0.24


def seconds_of(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


class SchemaChanges(unittest.TestCase):
    def begin(self, uses_gateways=True):
        self.cluster = cluster = self.enterContext(scenario.Cluster(3))
        cluster.uses_gateways = uses_gateways
        nodes = cluster.form().join_data(3, data_node.Settings(auth=True))
        nodes[0].query("CREATE USER root WITH PASSWORD 'root' WITH ALL PRIVILEGES")
        for node in nodes:
            node.credentials = ("root", "root")
        nodes[1].query("CREATE USER app WITH PASSWORD 'app'")
        self.wait_states(["up"] * 3)
        return nodes

    def wait_states(self, states):
        pc.wait_for(f"the nodes are {states}", lambda: states == [
            node["state"] for node in self.cluster.leader().get_json("/data-nodes")["nodes"]], 60, 0.2)

    def let_the_nodes_poll_a_follower(self):
        first = self.cluster.metadata()["MetaNodes"][0]["Addr"]
        if self.cluster.leader().http == first:
            self.cluster.change_leader()
        self.assertNotEqual(self.cluster.leader().http, self.cluster.metadata()["MetaNodes"][0]["Addr"])

    def client(self, node, user):
        host, port = node.http.split(":")
        return self.enterContext(contextlib.closing(
            influxdb.InfluxDBClient(host, int(port), user, user, retries=1, timeout=pc.patiently(30))))

    def run_rounds(self, nodes, names):
        """Each request goes to the next node. The library retries nothing, so every stale node raises an error."""
        turns = itertools.cycle([(self.client(node, "root"), self.client(node, "app")) for node in nodes])
        waits = []

        def change(statement):
            waits.append(seconds_of(lambda: next(turns)[0].query(statement, method="POST")))

        def write(name):
            next(turns)[1].write_points([f"m v=1 {START}"], database=name, protocol="line")

        def assert_write_fails(name, status):
            with self.assertRaises(InfluxDBClientError, msg=name) as refusal:
                write(name)
            self.assertEqual(refusal.exception.code, status, f"{name}: {refusal.exception}")

        for name in names:
            change(f"CREATE DATABASE {name}")
            assert_write_fails(name, 403)
            change(f"GRANT WRITE ON {name} TO app")
            write(name)
            change(f"REVOKE WRITE ON {name} FROM app")
            assert_write_fails(name, 403)
            change(f"DROP DATABASE {name}")
            assert_write_fails(name, 404)
            if 8 % len(nodes) == 0:
                next(turns)  # So that the next round begins with another node.
        print(f"{len(waits)} statements through {len(nodes)} nodes: median {statistics.median(waits) * 1000:.1f} ms, "
              f"longest {max(waits) * 1000:.0f} ms", flush=True)

    def test_rounds_through_gateways(self):
        nodes = self.begin()
        self.run_rounds(nodes, (f"a{number}" for number in range(ROUNDS // 2)))
        self.cluster.change_leader()
        self.let_the_nodes_poll_a_follower()
        self.run_rounds(nodes, (f"b{number}" for number in range(ROUNDS // 2)))

    def test_rounds_through_bare_nodes(self):
        nodes = self.begin(uses_gateways=False)
        self.let_the_nodes_poll_a_follower()
        self.run_rounds(nodes, (f"db{number}" for number in range(ROUNDS)))

    def test_rounds_beside_a_frozen_node(self):
        *running, frozen = self.begin()
        self.let_the_nodes_poll_a_follower()
        frozen.pause()
        self.wait_states(["up", "up", "down"])
        self.run_rounds(running, (f"db{number}" for number in range(ROUNDS)))

    def test_a_frozen_node_delays_only_changes_of_the_schema_and_only_until_it_is_known_to_be_down(self):
        first, _, frozen = self.begin(uses_gateways=False)
        self.let_the_nodes_poll_a_follower()
        numbers = itertools.count()

        def fastest(action):
            return min(seconds_of(action) for _ in range(2))

        def statement():
            first.query(f"CREATE DATABASE db{next(numbers)}")

        def command_of_a_program():
            self.cluster.write_command("CreateDatabase", Name=f"db{next(numbers)}")
        self.assertLess(fastest(statement), PATIENCE)
        frozen.pause()
        self.assertGreaterEqual(seconds_of(lambda: self.cluster.must("user", "delete", "app")), PATIENCE)
        delayed = fastest(statement)
        self.assertTrue(PATIENCE <= delayed < PATIENCE + pc.patiently(0.1), delayed)
        self.assertLess(fastest(command_of_a_program), PATIENCE)
        self.wait_states(["up", "up", "down"])
        self.assertLess(fastest(statement), PATIENCE)


if __name__ == "__main__":
    scenario.main()
