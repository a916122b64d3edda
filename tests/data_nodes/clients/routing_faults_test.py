# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Forwarded queries while a home is frozen, cut off or owed handoff that is stuck, and those of Flux."""
import dataclasses
import subprocess

import routing_kit as kit
import scenario
from certificate_kit import self_signed
from job_kit import DATABASE, lines
from routing_kit import POINTS
from scenario import data_node, pc


class Faults(kit.RoutingCase):
    def drop_packets(self, *addresses):
        """Returns a function that lets them pass again."""
        ports = ", ".join(address.rpartition(":")[2] for address in addresses)
        subprocess.run(["nft", "-f", "-"], check=True, text=True, input="table inet cut { chain input { "
                       f"type filter hook input priority 0; tcp dport {{ {ports} }} drop; }}; }}")

        def mend():
            subprocess.run(["nft", "delete table inet cut"], capture_output=True)
        self.addCleanup(mend)
        return mend

    def test_a_frozen_home_fails_no_query(self):
        first, second, other = self.begin_routed(servers=3)
        first.pause()
        self.cluster.leader().kill()
        self.assertEqual(self.counts(other, 40), {POINTS})
        self.assertEqual(self.ready(first), 503)
        second.pause()
        with self.assertRaisesRegex(data_node.RequestError, "503: all data nodes that own"):
            other.count(DATABASE, timeout=60)
        first.resume()
        second.resume()
        pc.wait_for("the answers return", lambda: other.count(DATABASE), 30)
        self.assertEqual(self.counts(other), {POINTS})

    def test_a_firewall_before_the_client_ports_fails_no_query(self):
        first, second, other = self.begin_routed()
        mend = self.drop_packets(first.http, second.http)
        self.assertEqual(self.counts(other, 40), {POINTS})
        before = self.forwarded(other)
        mend()
        pc.wait_for("it forwards again", lambda: other.count(DATABASE) and self.forwarded(other) > before, 60, 0.2)

    def test_a_node_that_is_behind_answers_only_when_no_fit_node_runs(self):
        returned, whole, other = self.begin_routed(kit.NO_DELIVERY)
        returned.kill()
        whole.write(DATABASE, lines(range(POINTS, 800)))
        pc.wait_for("the points are queued", whole.handoff_queues)
        returned.start()
        self.assertEqual(self.counts(returned), {800})
        mend = self.drop_packets(whole.http, other.http)
        with self.assertRaisesRegex(data_node.RequestError, "503: this node lacks points .* reaches no node"):
            returned.count(DATABASE, timeout=60)
        mend()
        self.assertEqual(self.counts(returned), {800})

    def test_no_password_goes_to_a_node_whose_certificate_is_unknown(self):
        first, second, other = self.begin_routed()
        other.settings = dataclasses.replace(other.settings, http_tls=self_signed(other.root))
        other.restart_with_gateway(True)
        pc.wait_for("it has tried", lambda: other.count(DATABASE) == POINTS
                    and other.gateway.tail(100_000).count("Cannot forward queries") >= 2, 30)
        self.assertEqual((self.counts(other), self.forwarded(other)), ({POINTS}, 0))

    def test_flux_is_routed_by_its_bucket(self):
        """A node with Flux computes for many seconds before it starts, so there are only two."""
        self.form(data_node.Settings(extra={"http": {"flux-enabled": True}}), uses_tls=False)
        home, other = [self.cluster.new_data(self.settings).start(wait=False) for _ in range(2)]
        for node in (home, other):
            node.wait_up(120)
            self.cluster.must("add-data", node.tcp)
        self.cluster.create_database(DATABASE, 1)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", home.tcp)
        other.write(DATABASE, lines(range(POINTS)))

        def rows():
            flux = f'from(bucket: "{DATABASE}/rp") |> range(start: 2020-01-01)'
            headers = {"Content-Type": "application/vnd.flux"}
            with other.send("POST", "/api/v2/query", flux.encode(), headers=headers) as sent:
                return sent.getresponse().read().count(b",v,m")
        pc.wait_for("it is forwarded", lambda: rows() and self.forwarded(other), 30, 0.2)
        self.assertEqual(rows(), POINTS)

    def test_reads_avoid_a_copy_whose_handoff_is_stuck(self):
        whole, short, other = self.begin_routed()
        # Only the other owner's cache has room for the large write, so the queue repeats it forever.
        short.settings = dataclasses.replace(short.settings, extra={"data": {"cache-max-memory-size": "64k"}})
        short.restart_with_gateway(True)
        self.wait_readiness(short, "ok")
        pc.wait_for("the copy is read again", lambda: not short.gateway.metrics()["shards_behind"], 30, 0.1)
        whole.write(DATABASE, f'large text="{"x" * 60_000}",more="{"x" * 60_000}" {scenario.START}')
        pc.wait_for("the write is queued", whole.handoff_queues)
        whole.write(DATABASE, lines(range(POINTS, 1600)))
        self.assertEqual(short.bypassed().count(DATABASE), POINTS)
        pc.wait_for("the copy is avoided", lambda: short.gateway.metrics()["shards_behind"], 90, 0.2)
        print("readiness:", self.readiness(short.tcp))
        for node in (whole, short, other, other.bypassed()):
            self.assertEqual(self.counts(node), {1600}, node.http)


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()
