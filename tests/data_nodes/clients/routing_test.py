# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A query through any gateway is answered by a node that has all its points."""
import dataclasses
import json
import urllib.parse

import routing_kit as kit
import scenario
from job_kit import DATABASE, lines
from routing_kit import POINTS
from scenario import data_node, pc


class Routing(kit.RoutingCase):
    def test_a_home_answers_its_own_clients_and_those_of_the_others(self):
        first, second, other = self.begin_routed()
        before = self.forwarded(other)
        self.assertEqual([self.counts(node) for node in (first, second, other)], [{POINTS}] * 3)
        self.assertEqual([self.forwarded(node) for node in (first, second, other)], [0, 0, before + 20])
        self.assertEqual([self.ready(node) for node in (first, second, other)], [200] * 3)
        self.assertNotIn("no-gateways", self.cluster.ctl("status", "-v").stdout)

        other.databases()
        for parameter in (f"node_id={self.cluster.node_id(first)}", "async=true"):
            other.request("GET", f"/query?db={DATABASE}&q=SELECT+count(v)+FROM+m&{parameter}")
        self.assertEqual(self.forwarded(other), before + 20)

        self.cluster.must("maintenance", "start", "-delay", "0s", first.tcp)
        self.wait_ready(first, 503)
        pc.wait_for("it forwards", lambda: first.count(DATABASE) == POINTS and self.forwarded(first), 30, 0.1)
        self.cluster.must("maintenance", "end", "-delay", "0s", first.tcp)
        self.wait_ready(first, 200)

    def test_a_returned_node_gives_no_short_answer_from_its_first_response_on(self):
        returned, _, other = self.begin_routed(kit.NO_DELIVERY)
        returned.kill()
        other.write(DATABASE, lines(range(POINTS, 800)))
        pc.wait_for("the points are queued", other.handoff_queues)
        returned.start()
        self.assertEqual(self.counts(returned) | self.counts(other), {800})
        self.assertEqual((returned.bypassed().count(DATABASE), self.ready(returned)), (POINTS, 503))
        with self.assertRaisesRegex(data_node.RequestError, f'503: this node lacks points of database "{DATABASE}"'):
            returned.query("SELECT v INTO copy FROM m", DATABASE)
        if scenario.REAL:
            self.assertEqual(returned.query(f"SELECT count(v) FROM {DATABASE}..m")[0]["count"], 800)
            self.assertEqual(other.query("SELECT v INTO copy FROM m", DATABASE)[0]["written"], 800)

    def test_a_read_fails_only_if_all_owners_are_down(self):
        first, second, other = self.begin_routed()
        first.kill()
        self.assertEqual(self.counts(other), {POINTS})
        second.kill()
        for _ in range(7):
            with self.assertRaisesRegex(data_node.RequestError, f'503: all data nodes that own database "{DATABASE}"'):
                other.count(DATABASE)
        self.assertIn(DATABASE, other.databases())
        second.start()
        self.assertEqual(self.counts(other), {POINTS})

    def test_no_query_goes_to_a_node_that_checks_less(self):
        first, second, other = self.begin_routed()
        other.settings = dataclasses.replace(other.settings, extra={"http": {"prom-read-auth-enabled": True}})
        other.restart_with_gateway(True)
        pc.wait_for("it has tried both homes", lambda: other.count(DATABASE) == POINTS
                    and all(f"node={home.http}" in other.gateway.tail(100_000) for home in (first, second)), 30)
        self.assertEqual((self.counts(other), self.forwarded(other)), ({POINTS}, 0))

    def test_queries_and_writes_go_on_without_the_servers(self):
        nodes = self.begin_routed()
        self.cluster.nodes[0].kill()
        nodes[2].gateway.kill()
        nodes[2].gateway.start()
        nodes[2].wait_up()
        nodes[2].write(DATABASE, lines([POINTS]), consistency="all")
        self.assertEqual([(self.counts(node), self.ready(node)) for node in nodes], [({POINTS + 1}, 200)] * 3)

    def test_status_warns_while_clients_can_bypass_a_gateway(self):
        node = self.begin_routed()[2]
        for takes_clients in (False, True):
            node.stop()
            node.gateway.stop()
            node.gateway.takes_clients = takes_clients
            node.start()
            pc.wait_for("status follows", lambda wanted=not takes_clients: wanted == (
                f"clients can bypass the gateway of data node {node.tcp}"
                in " ".join(self.cluster.ctl("status").stdout.split())), 60, 0.3)
        node.kill()
        self.cluster.wait_down(node)
        self.assertNotIn("bypass", self.cluster.ctl("status").stdout)

    def test_a_forwarded_query_has_none_of_the_askers_faults(self):
        if not scenario.REAL:
            self.skipTest("the fake only counts")
        home, _, other = self.begin_routed()
        other.write(DATABASE, [f'n i={i}i,s="a" {scenario.START + i}' for i in (-50, -10, 10)], consistency="all")

        def answer(node, statement):
            return json.loads(node.request("GET", f"/query?db={DATABASE}&q={urllib.parse.quote(statement)}")[1])
        for statement in ("SELECT i FROM n WHERE 100 / -i > 5", "SELECT difference(s) FROM n WHERE a = 'none'"):
            self.assertEqual(answer(other, statement), answer(home.bypassed(), statement))
            self.assertNotEqual(answer(other.bypassed(), statement), answer(home.bypassed(), statement))


if __name__ == "__main__":
    scenario.main()
