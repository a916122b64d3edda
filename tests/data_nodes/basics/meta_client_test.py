# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The meta client inside a data node, observed by scripted meta servers. Other scenarios rely on this behaviour."""
import contextlib
import json
import queue
import time
import unittest

import scenario
from scenario import harness, pc

QUERY = "CREATE CONTINUOUS QUERY cq ON db BEGIN SELECT count(v) INTO db.rp.cq FROM db.rp.m GROUP BY time(1s) END"
PATIENCE = 20


class Request:
    """A request that stays open until the test answers it."""

    def __init__(self, handler):
        self.server, self.target = handler.server.address, handler.path
        self.user_agent, self.time = handler.headers["User-Agent"], time.monotonic()
        self.reply = queue.Queue()

    def answer(self, status, body=b""):
        self.reply.put((status, body))


class Servers(contextlib.ExitStack):
    """Two scripted meta servers, and a data node whose client.json lists them."""

    def __enter__(self):
        super().__enter__()
        self.polls, self.leases, self.requests = queue.Queue(), queue.Queue(), []
        servers = self

        class Handler(harness.Answering):
            def do_GET(self):
                if self.path.startswith("/read-verdict"):  # That is the gateway.
                    return self.answer(503)
                request = Request(self)
                servers.requests.append(request)
                (servers.leases if self.path.startswith("/lease") else servers.polls).put(request)
                with contextlib.suppress(OSError, queue.Empty):
                    self.answer(*request.reply.get(timeout=3 * PATIENCE))

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.answer(204)

        self.first, self.second = (self.enter_context(harness.serving(Handler)) for _ in range(2))
        self.callback(lambda: [request.answer(500) for request in self.requests])
        self.node = self.enter_context(scenario.Cluster(size=0)).new_data()
        with open(self.node.client_file, "w", encoding="utf-8") as file:
            json.dump({"MetaServers": [self.first, self.second]}, file)
        self.node.start(wait=False)
        return self

    def poll(self):
        return self.polls.get(timeout=PATIENCE)

    def lease(self):
        return self.leases.get(timeout=PATIENCE)

    def state(self, index, order=None, is_listed=True):
        return harness.wire.encode("Data", {
            "Term": 1, "Index": index, "ClusterID": 1, "MaxNodeID": 7, "MaxShardGroupID": 0, "MaxShardID": 0,
            "MetaNodes": [{"ID": at, "Addr": address, "TCPAddr": address}
                          for at, address in enumerate(order or [self.first, self.second], 1)],
            "DataNodes": [{"ID": 7, "Addr": self.node.http, "TCPAddr": self.node.tcp}] if is_listed else [],
            "Databases": [{"Name": "db", "DefaultRetentionPolicy": "rp",
                           "ContinuousQueries": [{"Name": "cq", "Query": QUERY}]}]})


class MetaClient(unittest.TestCase):
    def expect_poll(self, servers, server, index):
        poll = servers.poll()
        self.assertEqual((poll.server, poll.target, poll.user_agent),
                         (server, f"/?index={index}", "InfluxDB Meta Client"))
        return poll

    def test_polls_start_at_the_first_server_and_move_on_only_after_an_error(self):
        with Servers() as servers:
            self.expect_poll(servers, servers.first, 0).answer(200, servers.state(5))
            held = self.expect_poll(servers, servers.first, 5)
            with self.assertRaises(queue.Empty):
                servers.polls.get(timeout=1.5)
            held.answer(503)
            self.expect_poll(servers, servers.second, 5).answer(200, servers.state(6))
            self.expect_poll(servers, servers.first, 6)

    def test_the_order_of_every_snapshot_but_the_first_is_adopted_and_saved(self):
        with Servers() as servers:
            reordered = [servers.second, servers.first]
            servers.poll().answer(200, servers.state(5, reordered))
            poll = self.expect_poll(servers, servers.first, 5)
            self.assertEqual(servers.node.saved_meta_servers(), [servers.first, servers.second])
            poll.answer(200, servers.state(6, reordered))
            self.expect_poll(servers, servers.second, 6)
            self.assertEqual(servers.node.saved_meta_servers(), reordered)

            def asks_the_new_first_server():
                lease = servers.lease()
                lease.answer(409, b"{}")
                return lease.server == servers.second
            pc.wait_for("lease requests follow the order", asks_the_new_first_server)

    def test_lease_requests_stay_with_the_first_server_and_back_off_after_503(self):
        with Servers() as servers:
            servers.poll().answer(200, servers.state(5))
            times = []
            for status in (500, 502, 500, 502, 500, 503, 503, 503, 503):
                lease = servers.lease()
                self.assertEqual((lease.server, lease.target, lease.user_agent),
                                 (servers.first, "/lease?name=continuous_querier&nodeid=7", "InfluxDB Meta Client"))
                times.append(lease.time)
                lease.answer(status)
            self.assertGreaterEqual(times[-1] - times[-2], 1)
            # The fourth 503 causes a sleep of 10 s. Had the other statuses counted, a request above would be missing.
            with self.assertRaises(queue.Empty):
                servers.leases.get(timeout=2)

    def test_a_removed_node_requests_the_lease_as_node_zero(self):
        with Servers() as servers:
            servers.poll().answer(200, servers.state(5, is_listed=False))
            self.assertEqual(servers.lease().target, "/lease?name=continuous_querier&nodeid=0")


if __name__ == "__main__":
    scenario.main()
