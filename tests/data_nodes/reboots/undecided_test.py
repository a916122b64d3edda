# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server that cannot get the leader's verdict does not admit a node that was known to be unfit."""
import collections
import concurrent.futures
import contextlib
import http.client
import json
import time
import unittest

import operator_kit as kit
import scenario
from job_kit import DATABASE, lines
from scenario import data_node, pc


def reason(server, node):
    return json.loads(pc.request(server.http, "GET", f"/data-ready?node={node.tcp}")[2])["reason"]


class Undecided(unittest.TestCase):
    def begin(self, settings=kit.QUICK):
        self.cluster = self.enterContext(kit.Cluster(3))
        self.unfit, self.fit = self.cluster.begin(2, settings=settings)
        self.fit.write(DATABASE, lines(range(10)), consistency="all")
        self.leader = self.cluster.leader()
        self.follower, self.other = (server for server in self.cluster.nodes if server is not self.leader)

    def begin_maintenance(self):
        self.begin()
        self.cluster.must("maintenance", "start", self.unfit.tcp, "-delay", "0s", "-wait", "1m")
        self.cluster.wait_equal()

    def test_a_stopping_server_keeps_its_refusal_on_a_kept_connection(self):
        self.begin_maintenance()
        for server in (self.leader, self.follower):
            connection, seen = pc.connect(server.http, 10), collections.Counter()
            with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.suppress(OSError,
                                                                                       http.client.HTTPException):
                while server.alive():
                    connection.request("GET", f"/data-ready?node={self.unfit.tcp}")
                    seen[connection.getresponse().read()] += 1
                    if seen.total() == 1:
                        pool.submit(server.stop)
            self.assertEqual({json.loads(body)["ready"] for body in seen}, {False}, seen)

    def test_many_probes_at_once_all_get_the_leaders_verdict(self):
        self.begin()
        pc.wait_for("the node is ready", lambda: reason(self.follower, self.fit) == "ok", 30)
        connections = [pc.connect(self.follower.http, 10) for _ in range(200)]
        for connection in connections:
            self.addCleanup(connection.close)
            connection.request("GET", "/live")
            connection.getresponse().read()
        for connection in connections:
            connection.request("GET", f"/data-ready?node={self.fit.tcp}")
        self.assertEqual({json.load(each.getresponse())["reason"] for each in connections}, {"ok"})

    def test_without_a_quorum_a_refusal_lasts_while_another_node_is_reached(self):
        self.begin_maintenance()
        self.leader.kill()
        self.other.kill()
        time.sleep(12)
        self.assertEqual((reason(self.follower, self.unfit), reason(self.follower, self.fit)),
                         ("maintenance", "undecided"))
        self.fit.kill()
        pc.wait_for("the last node gets the clients", lambda: reason(self.follower, self.unfit) == "undecided", 30, 0.2)

    def test_a_new_leader_waits_for_a_queue_that_has_reached_its_limit(self):
        if not scenario.REAL:
            self.skipTest("the fake delivers a queue at once")
        limits = {"max-size": 60000, "retry-rate-limit": 5000, "retry-interval": "100ms"}
        self.begin(data_node.Settings(announce_interval="300ms", extra={"hinted-handoff": limits}))
        self.cluster.let_the_leader_see()
        self.unfit.stop()
        self.cluster.wait_down(self.unfit)
        for number in range(10, 1500):
            with contextlib.suppress(data_node.RequestError):
                self.fit.write(DATABASE, lines([number]))
        self.unfit.start()
        pc.wait_for("the delivery begins", lambda: self.unfit.count(DATABASE) > 40, 30, 0.1)
        self.cluster.change_leader()
        leader = self.cluster.leader()
        pc.wait_for("the node is ready", lambda: reason(leader, self.unfit) == "ok", 90, 0.05)
        admitted_with = self.unfit.count(DATABASE)
        time.sleep(3)
        self.assertEqual(self.unfit.count(DATABASE), admitted_with)
        self.assertLess(admitted_with, 1500, "the queue has dropped writes")


if __name__ == "__main__":
    scenario.main()
