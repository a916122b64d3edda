# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Real nodes and their gateways cause no false alarm, and no fault of theirs goes unreported."""
import concurrent.futures
import dataclasses
import os
import re
import ssl
import threading
import time
from unittest import mock

import disk_kit
import dns_kit
import gateway_kit
import operator_kit as kit
import scenario
from certificate_kit import cross_signed, self_signed
from job_kit import DATABASE, lines
from scenario import data_node, pc
from status_kit import codes, note, note_codes, status, wait_status


class Case(gateway_kit.GatewayCase):
    def metric(self, name):
        text = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode()
        return [float(value) for value in re.findall(rf"(?m)^almanac_{name}(?:{{.*}})? (\S+)$", text)]

    def events(self, action):
        return [line for line in self.cluster.must("events").splitlines() if action in line]

    def wait_ok(self):
        return wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 90, 1)

    def lead(self, server):
        if self.cluster.leader() is not server:
            self.cluster.must("transfer-leader", server.http)


class Names(Case):
    def test_a_removed_name_without_a_dot_is_down_if_another_resolves(self):
        self.form(kit.QUICK, {"heal-after": "5s"}, uses_tls=False)
        names = dns_kit.NameServer(self)
        (server,) = self.cluster.nodes
        server.stop()
        server.settings["announcement-expiration"] = "10s"
        server.start()
        self.cluster.leader()
        for host in ("data1", "data2", pc.LOOPBACK):
            self.cluster.join_data(1, dataclasses.replace(self.settings, host=host))
        self.cluster.create_database(DATABASE, 3)
        self.cluster.fill(2)
        self.add()
        lost = self.cluster.data[0]

        def assert_stays_unresolved():
            wait_status(self.cluster, "DNS is blamed", lambda found: "data-node-unresolved" in codes(found), 90, 1)
            for _ in range(8):
                time.sleep(2)
                self.assertNotIn("data-node-down", codes(status(self.cluster)))
        names.failing = frozenset({"data1"})
        lost.gateway.kill()   # The node still announces itself.
        assert_stays_unresolved()
        names.failing = frozenset({"data1", "data2"})
        lost.kill()
        assert_stays_unresolved()
        names.failing = frozenset({"data1"})
        wait_status(self.cluster, "the node is down", lambda found: "data-node-down" in codes(found), 30, 1)
        self.assert_ends(self.wait_for_job())


class Certificates(Case):
    def begin_https(self, certificate, key, root, insecure=False):
        self.cluster.nodes[0].settings = {
            "https-enabled": True, "https-certificate": certificate, "https-private-key": key,
            "https-ca-certificate": root, "data-use-tls": True, "data-insecure-tls": insecure,
            "raft-shared-secret": "between the servers"}
        self.enterContext(mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=root),
                                              CTL_FLAGS=["-bind-tls", "-k"]))
        self.cluster.form()

    def test_only_the_verified_chain_or_else_the_leaf_counts(self):
        for intermediate_days, insecure, days in ((40, False, 40), (5, False, 5), (40, True, 60)):
            self.doCleanups()
            self.cluster = self.enterContext(kit.Cluster(1))
            chain, key, root = cross_signed(self.cluster.root, intermediate_days)
            tcp_tls = self_signed(self.cluster.root, 80)
            with open(root, "a") as trusted, open(tcp_tls[0]) as other:
                trusted.write(other.read())
            self.begin_https(chain, key, root, insecure)
            (node,) = self.cluster.join_data(1, data_node.Settings(
                meta_tls=True, tcp_tls=tcp_tls, http_tls=(chain, key)))

            def days_left(name):
                return [round((each - time.time()) / 86400) for each in self.metric(name + "_expiry_time_seconds")]
            pc.wait_for("the HTTP port is read", lambda: self.metric("data_node_statistics_age_seconds"), 60, 0.3)
            for _ in range(3):
                self.cluster.ctl("maintenance", "start", node.tcp, "-dry-run")   # This reads the statistics.
                self.assertEqual(days_left("data_node_certificate"), [days])
            self.assertEqual(days_left("certificate"), [intermediate_days])
            self.assertEqual("certificate-expiring" in codes(status(self.cluster)), days == 5)

    def test_a_gateway_that_does_not_trust_the_leader_is_named(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        certificate, key = self_signed(self.cluster.root)
        self.begin_https(certificate, key, certificate)
        self.enterContext(mock.patch.dict(os.environ, SSL_CERT_FILE=certificate))
        cut_off, other = self.cluster.join_data(2, data_node.Settings(
            meta_tls=True, tcp_tls=(certificate, key), extra={"meta": {"meta-insecure-tls": False}}))
        cut_off.gateway.kill()
        with mock.patch.dict(os.environ, SSL_CERT_FILE=os.devnull):
            cut_off.gateway.start()
        found = wait_status(self.cluster, "the note", lambda found: note(found, "gateway-silent"), 90, 2)
        text = note(found, "gateway-silent")["text"]
        self.assertEqual((found["verdict"], cut_off.tcp in text, other.tcp in text), ("ok", True, False))
        self.assertEqual(self.metric("data_node_gateway_silent"), [1, 0])
        self.assertIn("unknown authority", cut_off.gateway.tail())
        cut_off.gateway.kill()
        cut_off.gateway.start()
        wait_status(self.cluster, "the note is gone", lambda found: note_codes(found) == ["too-few-servers"])


class Events(Case):
    def test_an_owner_that_dies_during_a_continuous_query_causes_one_gap(self):
        self.form(dataclasses.replace(kit.QUICK, extra={"continuous_queries": {"enabled": False}}), servers=3)
        owners = self.cluster.join_data(2, self.settings)
        (holder,) = self.cluster.join_data(1, dataclasses.replace(self.settings, extra={}))
        self.cluster.create_database(DATABASE, 2)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in owners))
        now = time.time_ns()
        holder.write(DATABASE, (f'm v=1,text="{"a" * 300}b" {now - n * 10**9}' for n in range(16000)),
                     consistency="all")
        self.wait_ok()
        before = {node: node.cpu_seconds() for node in owners}
        holder.query(f"CREATE CONTINUOUS QUERY slow ON {DATABASE} RESAMPLE FOR 5h BEGIN SELECT count(v) INTO counts "
                     "FROM m WHERE text =~ /(.*a){100}[bc]/ GROUP BY time(1s) END")
        (read,) = pc.wait_for("an owner computes", lambda: [
            node for node in owners if node.cpu_seconds() > before[node] + 2], 120, 0.05)
        holder.query(f"DROP CONTINUOUS QUERY slow ON {DATABASE}")   # The present run continues.
        self.assertEqual(self.events("continuous-query.gap"), [])
        disk_kit.restart(read)
        (event,) = pc.wait_for("the event", lambda: self.events("continuous-query.gap"), 90, 1)
        self.assertRegex(event, f"{holder.tcp} .* results may be missing since 2")
        self.assertIn("Error executing query", holder.tail(50000))

    def test_the_restart_event_follows_the_counter(self):
        for statistics in ("off", "on"):
            self.form(kit.QUICK, {"node-statistics": statistics}, servers=3)
            node = self.add()
            self.cluster.let_the_leader_see()
            disk_kit.restart(node, lambda node=node: self.cluster.wait_down(node))
            pc.wait_for("the event", lambda: self.events("data-node.restart"), 30, 0.5)
            self.assertEqual(self.metric("data_node_restarts_total"), [1])
            for server in self.cluster.nodes:
                self.lead(server)
                self.cluster.let_the_leader_see()
            self.assertEqual(len(self.events("data-node.restart")), 1)
        self.cluster.create_database(DATABASE, 1)
        node.write(DATABASE, lines(range(5)))
        node.flush_shard(1)
        self.cluster.wait_files_recorded(node, 1)   # That record has the node's start time.
        for server in self.cluster.nodes:
            server.kill()
        node.kill()
        node.start(wait=False)
        for server in self.cluster.nodes:
            server.start()
        self.wait_ok()
        pc.wait_for("the second event", lambda: len(self.events("data-node.restart")) == 2, 30, 0.5)
        self.assertEqual(self.metric("data_node_restarts_total"), [1])

    def test_a_server_that_leads_again_shows_no_old_reading(self):
        self.form(kit.QUICK, servers=3)
        node = self.add()
        self.wait_ok()
        first = self.cluster.leader()
        self.assertTrue(self.metric("data_node_statistics_age_seconds"))
        self.lead(next(server for server in self.cluster.nodes if server is not first))
        self.cluster.let_the_leader_see()
        node.pause()   # No new reading can replace the old one.
        self.lead(first)
        status(self.cluster)
        self.assertEqual(self.metric("data_node_statistics_age_seconds"), [])
        node.resume()
        self.wait_ok()


class Drops(Case):
    def begin_written(self):
        self.form(kit.QUICK)
        nodes = self.cluster.join_data(3, self.settings)
        self.cluster.create_database(DATABASE, 2)
        for day in (0, 1):
            nodes[0].write(DATABASE, lines(range(100), day), consistency="all")
        self.cluster.let_the_leader_see()
        return nodes

    def remove_as_the_manual_says(self, shard):
        for owner in self.owners(shard):
            self.cluster.must("remove-shard", "-force", owner.tcp, str(shard))
        self.assertNotIn(shard, self.cluster.shards(DATABASE))
        self.assertFalse([node for node in self.cluster.data if node.shard_files(DATABASE, shard)])
        self.wait_ok()

    def test_the_advice_finishes_a_failed_drop_of_a_shard(self):
        nodes = self.begin_written()
        for node in nodes:
            self.assertRaisesRegex(data_node.RequestError, "shard not found", node.bypassed().query, "DROP SHARD 1")
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60, 1)
        self.assertIn("DROP SHARD with remove-shard -force", " ".join(self.cluster.ctl("status").stdout.split()))
        self.remove_as_the_manual_says(1)
        self.remove_as_the_manual_says(2)

    def delete_strays_as_advised(self):
        def strays(found):
            return [reason for reason in found["reasons"] if reason["code"] == "stray-copies"]
        found = wait_status(self.cluster, "the advice names the drop", lambda found: all(
            "was dropped" in reason["do"] for reason in strays(found)), 15, 1)
        self.assertLessEqual(codes(found), {"stray-copies"})
        self.assertFalse([cause for cause in found["causes"] if cause["dangerous"]])
        for reason in strays(found):
            (command,) = reason["commands"]
            if self.cluster.ctl(*command.split()[1:], *kit.TO_THE_END).returncode != 0:
                disk_kit.restart(next(node for node in self.cluster.data if node.tcp in command))
        self.wait_ok()
        return len(strays(found))

    def test_only_the_strays_of_a_drop_get_its_advice(self):
        first, second, _ = self.begin_written()
        for statement in (f"DROP RETENTION POLICY rp ON {DATABASE}", f"DROP DATABASE {DATABASE}"):
            first.query(statement)
            first.write_shard(DATABASE, 1, lines(range(5)))
            self.assertEqual(self.delete_strays_as_advised(), 1)
        first.write_shard(DATABASE, 1, lines(range(5)))
        second.write_shard("other", 1, lines(range(5)))
        wait_status(self.cluster, "two causes", lambda found: [
            ("was dropped" in cause["advice"], len(cause["dangerous"])) for cause in found["causes"]
        ] == [(True, 0), (False, 1)], 60, 1)

    def test_a_drop_under_writes_bars_no_node(self):
        nodes = self.begin_written()
        done = threading.Event()

        def write(node):
            while not done.wait(0.02):
                node.request("POST", f"/write?db={DATABASE}", "\n".join(lines(range(8))).encode())
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, node) for node in nodes]
            try:
                for number in range(4):
                    if number:
                        self.cluster.create_database(DATABASE, 2)
                    time.sleep(1)
                    nodes[0].query(f"DROP DATABASE {DATABASE}")
                    for _ in range(3):
                        self.cluster.ctl("maintenance", "start", nodes[0].tcp, "-dry-run")   # Reads the statistics.
                        self.assertEqual({self.readiness(node.tcp) for node in nodes}, {"ok"})
                        time.sleep(1)
            finally:
                done.set()
        for writer in writers:
            writer.result()
        print("nodes with strays:", self.delete_strays_as_advised())


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()
