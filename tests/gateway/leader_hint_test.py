# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A hint makes the gateway leave a silent leader. A false one can do no more than cause a few requests."""
import http.server
import json
import queue
import threading
import time
import unittest

from scripted_kit import GatewayCase, Verdicts, pc


class HeldVerdicts(Verdicts):
    def do_GET(self):
        if "known=1" not in self.path:
            return super().do_GET()
        self.server.held.set()
        self.server.ending.wait(60)


class LeaderHints(GatewayCase):
    def new_server(self, handler):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        server.requests, server.behind, server.fields, server.handle_error = queue.Queue(), [], {}, lambda *_: None
        server.held, server.ending, server.damaged = threading.Event(), threading.Event(), []
        server.address = f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        self.addCleanup(server.shutdown)
        self.addCleanup(server.ending.set)
        return server

    def lead_with(self, *servers):
        """The first of them holds the gateway's request, and never responds to it."""
        (self.root / "client.json").write_text(json.dumps({"MetaServers": [each.address for each in servers]}))
        self.meta.fields = {"id": ""}
        self.assertTrue(servers[0].held.wait(30))

    def hint(self, server):
        for end in self.connect(f"GET /status HTTP/1.1\r\nAlmanac-Leader: {server.address}\r\n\r\n".encode()):
            end.close()

    def test_the_hinted_server_is_asked_before_the_others(self):
        silent, other, new = (self.new_server(handler) for handler in (HeldVerdicts, Verdicts, Verdicts))
        new.behind = [1]
        self.lead_with(silent, other, new)
        self.hint(new)
        pc.wait_for("the new leader's verdict", lambda: self.metric("shards_behind") == 1, 30)
        self.assertTrue(other.requests.empty())

    def test_a_server_that_the_node_does_not_list_gets_no_request(self):
        silent, stranger = self.new_server(HeldVerdicts), self.new_server(Verdicts)
        self.lead_with(silent)
        self.hint(stranger)
        asked = silent.requests.qsize()
        pc.wait_for("the held request times out", lambda: silent.requests.qsize() > asked, 30)
        self.assertTrue(stranger.requests.empty())

    def test_a_flood_of_hints_begins_a_round_every_two_seconds(self):
        servers = [self.new_server(HeldVerdicts) for _ in range(2)]
        self.lead_with(*servers)
        began = time.monotonic()
        for server in servers * 100:
            self.hint(server)
            time.sleep(0.02)
        rounds = sum("start=" in path for server in servers for path, _ in list(server.requests.queue)) - 1
        self.assertIn(rounds, range(2, int(time.monotonic() - began) // 2 + 2))


if __name__ == "__main__":
    unittest.main()
