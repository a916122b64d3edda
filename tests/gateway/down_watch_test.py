# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""When the gateway asks for a refusal. The test plays the leader, the script and the member that is down."""
import json
import socket
import unittest

from scripted_kit import GatewayCase, pc


class Witnesses(GatewayCase):
    def setUp(self):
        super().setUp()
        # With its queue full, the listener answers no further attempt.
        self.member = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(self.member.getsockname()))
        self.address = "127.0.0.1:%d" % self.member.getsockname()[1]
        self.meta.fields = {"down-servers": [self.address.replace("127.0.0.1", "localhost"), "no address", 7],
                            "down-data-nodes": [self.metrics, f"127.0.0.1:{pc.free_port()}"]}

    def turn_on(self):
        self.script = self.enterContext(socket.create_server(str(self.root / "refusal"), family=socket.AF_UNIX))
        self.script.settimeout(30)
        self.take_first_request()

    def take_first_request(self):
        with self.script.accept()[0] as connection:
            connection.settimeout(30)
            self.requests = self.enterContext(connection.makefile("rwb", 0))
        self.assertEqual(self.requests.readline().decode(), self.address + ";\n")

    def respond(self, byte=b"+"):
        """Returns the next request."""
        self.requests.write(byte)
        return self.requests.readline()

    def test_nothing_is_probed_without_the_setting_and_only_a_confirmed_refusal_counts(self):
        verdicts = self.meta.requests.qsize()
        pc.wait_for("several verdicts", lambda: self.meta.requests.qsize() > verdicts + 6)
        self.assertEqual(self.metric("probes_total"), 0)
        self.turn_on()
        self.respond(b"-")
        self.assertEqual(self.metric("address_refusals_total"), 0)
        self.respond()
        self.assertEqual(self.metric(f'address_refused{{address="{self.address}"}}'), 1)
        self.meta.fields = {}
        pc.wait_for("the request is withdrawn", lambda: self.respond() == b";\n")
        self.assertEqual(self.metric("address_refusals_total"), 1)

    def test_a_leader_that_cannot_judge_the_node_is_still_a_witness(self):
        self.meta.fields["id"] = ""
        pc.wait_for("it is asked for the list alone", lambda: "down-only=true" in self.meta.requests.get(timeout=30)[0])
        self.turn_on()
        self.assertEqual(self.respond().decode(), self.address + ";\n")

    def test_a_new_script_is_asked_again_and_a_reset_ends_the_refusal(self):
        self.turn_on()
        self.requests.close()
        self.take_first_request()
        self.assertIn("the script has ended", self.log())
        self.member.close()
        probes = self.metric("probes_total")
        pc.wait_for("the request is withdrawn", lambda: self.respond() == b";\n")
        self.assertLessEqual(self.metric("probes_total"), probes + 4)   # At most one for each address.


class LostLeader(GatewayCase):
    def test_the_next_round_asks_it_last(self):
        other = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        other.settimeout(30)
        ports = (self.meta.server_port, other.getsockname()[1])
        (self.root / "client.json").write_text(json.dumps({"MetaServers": [f"127.0.0.1:{port}" for port in ports]}))
        earlier = self.meta.requests.qsize()
        self.meta.fields = {"id": ""}
        with other.accept()[0]:
            # The first request of a round knows no verdict.
            self.assertFalse([path for path, _ in list(self.meta.requests.queue)[earlier:] if path.endswith("known=")])


if __name__ == "__main__":
    unittest.main()
