#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A follower relays a request on demand, and grants nothing that the leader would refuse."""
import concurrent.futures
import gzip
import http.client
import json
import unittest
from pathlib import Path

import harness
import access_kit as kit
import process_cluster as pc
import wire

RELAY = {"X-Almanac-Relay": "1"}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
RELAYED_TO = "X-Almanac-Relayed-To"
#: Only the leader takes this poll, and holds it for the milliseconds that follow.
HELD = "/?index=1000000&consistent=true&wait="
#: Requests that a follower redirects, and whose result is the same when they are repeated.
REQUESTS = [
    ("GET", "/leases", None), ("GET", "/meta-nodes", None), ("GET", "/?index=0&consistent=true", None),
    ("GET", "/cluster-status?refresh=false", None), ("GET", "/jobs", None), ("GET", "/restores", None),
    ("GET", "/lease?name=continuous_querier&nodeid=1", None), ("POST", "/execute", harness.create("db")),
    ("POST", "/execute", wire.encode_command(wire.command("DropDatabase", Name="absent"))),
    ("POST", "/truncate-shards", "delay=1m"), ("POST", "/rebalance", "dry-run=true"),
    ("POST", "/transfer-leader", "addr=absent"),
    ("POST", "/user", '{"action":"add-permissions","user":{"name":"other","permissions":{"":["ReadData"]}}}'),
]


def leader_and_follower(cluster):
    leader = cluster.leader()
    return leader, next(node for node in cluster.nodes if node is not leader)


class Secured(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(kit.formed(harness.Cluster(3, kit.SETTINGS)))
        token = kit.Caller(cls.cluster.leader())
        for name, held in (("plain", {}), ("other", {}), ("builder", {"": ["CreateDatabase", "Rebalance"]})):
            token.must("user", "create", name, hash=kit.HASH, permissions=held)
        cls.cluster.wait_equal()

    def setUp(self):
        self.leader, self.follower = leader_and_follower(self.cluster)

    def test_each_caller_gets_the_status_that_the_leader_gives_it(self):
        callers = {"stranger": {}, "token": kit.bearer(), "wrong": {"Authorization": "Token root:wrong"},
                   "password": {"Authorization": "Token plain:" + kit.PASSWORD},
                   **{name: kit.bearer(name) for name in ("root", "plain", "builder", "absent")}}
        statuses = set()
        for name, credentials in callers.items():
            for method, target, body in REQUESTS:
                with self.subTest(caller=name, target=target):
                    headers = {**credentials, **FORM}
                    direct = pc.request(self.leader.http, method, target, body, headers)
                    plain = pc.request(self.follower.http, method, target, body, headers)
                    relayed = pc.request(self.follower.http, method, target, body, {**headers, **RELAY})
                    self.assertEqual(relayed[0], direct[0], relayed[2])
                    self.assertEqual(relayed[1][RELAYED_TO], self.leader.http if plain[0] == 307 else None)
                    statuses.add((plain[0], direct[0]))
        self.assertLessEqual({(307, 200), (307, 204), (307, 404), (401, 401), (403, 403)}, statuses)

    def test_only_the_token_reads_password_hashes(self):
        for name in ("", "root", "plain"):
            _, headers, body = pc.request(self.follower.http, "GET", "/?index=0&consistent=true", None,
                                          {**kit.bearer(name), **RELAY, "Accept-Encoding": "gzip"})
            self.assertEqual(headers[RELAYED_TO], self.leader.http)
            self.assertEqual(kit.HASH.encode() in gzip.decompress(body), name == "", name)

    def test_a_follower_without_authentication_lends_no_token(self):
        def restart(settings):
            self.follower.stop()
            self.follower.settings = settings
            self.follower.start()
            self.assertIs(self.cluster.leader(), self.leader)
            self.cluster.wait_equal()
        self.addCleanup(restart, kit.SETTINGS)
        restart({**kit.SETTINGS, "auth-enabled": False})
        for credentials, expected in (({}, 401), (kit.bearer("plain"), 403)):
            status, headers, _ = pc.request(self.follower.http, "POST", "/execute", harness.create("denied"),
                                            {**credentials, **RELAY})
            self.assertEqual((status, headers[RELAYED_TO]), (expected, self.leader.http))
        self.assertNotIn("denied", harness.names_in(harness.state_of(self.leader)))

    def test_the_event_names_the_caller_and_both_addresses(self):
        connection = http.client.HTTPConnection(self.follower.http, timeout=30, source_address=("127.0.0.7", 0))
        self.addCleanup(connection.close)
        connection.request("POST", "/execute", harness.create("named"),
                           {**kit.bearer("builder"), **RELAY, "Almanac-Origin": "user=root"})
        self.assertEqual(connection.getresponse().status, 200)
        (event,) = self.leader.get_json("/events?database=named&action=database.create")["events"]
        self.assertEqual(event["address"], "127.0.0.7 via 127.0.0.1")
        self.assertIn("builder", event["principal"])

    def test_a_follower_that_is_cut_off_accepts_a_dropped_admin_only_for_reads(self) -> None:
        with kit.formed(harness.Cluster(3, kit.SETTINGS)) as cluster:
            leader, follower = leader_and_follower(cluster)
            kit.Caller(leader).must("user", "create", "gone", hash=kit.HASH, admin=True)
            cluster.wait_equal()
            follower.stop()
            kit.Caller(leader).must("user", "delete", "gone")
            for node in cluster.nodes:
                node.kill()
            follower.start()
            gone = kit.bearer("gone")
            pc.wait_for("it serves a read", lambda: pc.request(follower.http, "GET", "/user", None, gone)[0] == 200)
            change = pc.request(follower.http, "POST", "/execute", harness.create("db"), {**gone, **RELAY})
            self.assertEqual(change[0], 503)

    def test_other_requests_get_the_redirect(self):
        for headers in ({}, {"X-Almanac-Relay": "0"}, {**RELAY, "X-Almanac-Relayed-For": "127.0.0.7"},
                        {**RELAY, "User-Agent": "InfluxDB Meta Client"}):
            status = pc.request(self.follower.http, "GET", "/leases", None, {**kit.bearer(), **headers})[0]
            self.assertEqual(status, 307)


def unread_bytes(node):
    """The bytes that wait in the connections to the node's HTTP port."""
    port = ":%04X" % int(node.http.split(":")[1])
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return sum(int(row[4].split(":")[1], 16) for row in rows if row[1].endswith(port))


class Open(unittest.TestCase):
    def test_a_relayed_request_is_not_from_this_machine(self):
        with harness.Cluster(1) as cluster:
            address = cluster.form().nodes[0].http
            relayed = {"X-Almanac-Relayed-For": "127.0.0.1"}
            self.assertEqual(pc.request(address, "POST", "/remove-meta", "", relayed)[0], 403)
            self.assertEqual(pc.request(address, "POST", "/remove-meta", "")[0], 409)

    def test_a_failure_says_whether_the_request_was_sent(self):
        slow = {"election-timeout": "3s", "heartbeat-timeout": "3s"}
        with harness.Cluster(2, slow) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            leader, follower = leader_and_follower(cluster.form())
            leader.pause()
            padding = 20000   # More than the servers send each other meanwhile.
            sent = pool.submit(pc.request, follower.http, "POST", "/execute", harness.create("db"),
                               {**RELAY, "X-Padding": "x" * padding})
            pc.wait_for("the request reaches the leader", lambda: unread_bytes(leader) > padding)
            leader.kill()
            status, headers, _ = sent.result()
            self.assertEqual((status, headers["Almanac-Error"]), (503, "unknown-outcome"))
            status, headers, body = pc.request(follower.http, "POST", "/execute", harness.create("db"), RELAY)
            self.assertEqual((status, headers["Almanac-Error"]), (503, "not-done"))
            self.assertRegex(json.loads(body)["error"], "^no leader")
            self.assertEqual(pc.request(follower.http, "GET", "/user")[1]["Almanac-Stale"], "true")


def waiters(node: pc.Node) -> float:
    lines = pc.request(node.http, "GET", "/metrics")[2].decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("almanac_waiters"))


class Endings(unittest.TestCase):
    def relay(self, follower: pc.Node, method: str, target: str, body: bytes = b"") -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(follower.http, timeout=pc.patiently(30))
        self.addCleanup(connection.close)
        connection.request(method, target, body, RELAY)
        return connection

    def test_a_relay_ends_when_its_caller_has_gone(self) -> None:
        with harness.Cluster(2) as cluster:
            leader, follower = leader_and_follower(cluster.form())
            polls = [self.relay(follower, "GET", HELD + "60000") for _ in range(128)]
            pc.wait_for("the leader holds every poll", lambda: waiters(leader) >= 128)
            self.assertEqual(self.relay(follower, "GET", "/leases").getresponse().status, 503)
            for poll in polls:
                poll.close()
            pc.wait_for("the leader's connections are closed", lambda: waiters(leader) < 10)
            self.assertEqual(self.relay(follower, "GET", "/leases").getresponse().status, 200)

    def test_a_relay_ends_when_its_replaced_leader_is_silent(self) -> None:
        with harness.Cluster(3, {"election-timeout": "2s", "heartbeat-timeout": "2s"}) as cluster:
            leader, follower = leader_and_follower(cluster.form())
            leader.pause()
            sent = {"unknown-outcome": self.relay(follower, "POST", "/execute", harness.create("db")),
                    "not-done": self.relay(follower, "GET", "/leases")}
            for kind, connection in sent.items():
                response = connection.getresponse()
                self.assertEqual((response.status, response.headers["Almanac-Error"]), (503, kind))
            leader.resume()

    def test_a_handover_ends_no_relay(self) -> None:
        with harness.Cluster(3) as cluster:
            leader, follower = leader_and_follower(cluster.form())
            poll = self.relay(follower, "GET", HELD + "7000")
            pc.wait_for("the leader holds the poll", lambda: waiters(leader) > 0)
            self.assertEqual(cluster.ctl("transfer-leader", follower.http).returncode, 0)
            response = poll.getresponse()
            self.assertEqual((response.status, response.headers[RELAYED_TO]), (204, leader.http))


if __name__ == "__main__":
    harness.main()
