# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Real nodes that run, but have a damaged copy, a wrong clock, frequent crashes or a name that DNS cannot resolve."""
import dataclasses
import json
import os
import re
import time

import clock_kit
import disk_kit
import dns_kit
import gateway_kit
import operator_kit as kit
import scenario
import volume_kit
from job_kit import DATABASE, bulk, lines
from scenario import pc
from status_kit import codes, status, wait_status


class UnfitNodes(gateway_kit.GatewayCase):
    def begin_with(self, count, servers=1):
        self.form(kit.QUICK, volume_kit.REFILLING, servers)
        nodes = self.cluster.join_data(count, self.settings)
        self.cluster.create_database(DATABASE, count)
        nodes[0].write(DATABASE, lines(range(4000)), consistency="all")
        return nodes

    def is_barred(self, node):
        self.assertNotEqual(reason := self.readiness(node.tcp), "ok")
        return reason == "incomplete"

    def assert_barred_until_healed(self, damaged, sound):
        self.assertIn("docs/replicas.md#damaged-files", self.assert_ends(self.start("heal"), "refused"))
        disk_kit.restart(damaged, lambda: damaged.lose_shards(DATABASE))
        pc.wait_for("the node is barred again", lambda: self.is_barred(damaged), 60, 0.02)
        volume_kit.write_to_all(sound, range(4000, 4050))   # This creates the copy again.
        for _ in range(4):
            status(self.cluster)
            time.sleep(1)
            self.assertTrue(self.is_barred(damaged) and damaged.gateway.metrics()["shards_behind"])
        self.assert_ends(self.start("heal"))
        self.wait_readiness(damaged, "ok")
        self.assertEqual(damaged.bypassed().count(DATABASE), 4050)

    def test_an_empty_tsm_file(self):
        damaged, sound = self.begin_with(2)
        damaged.flush_shard(1)
        self.cluster.wait_files_recorded(damaged, 1)
        disk_kit.restart(damaged, lambda: os.truncate(disk_kit.files_of(damaged, DATABASE, 1, ".tsm")[0], 0))
        pc.wait_for("the node is barred", lambda: self.is_barred(damaged), 60, 0.02)
        self.assertEqual((damaged.bypassed().count(DATABASE), self.readiness(sound.tcp)), (0, "ok"))
        pc.wait_for("its gateway forwards", lambda: damaged.count(DATABASE) == sound.count(DATABASE), 10)
        self.assertIn("damaged", self.cluster.ctl("status").stdout)
        self.cluster.let_the_leader_see()   # The mark takes a moment to be replicated.
        self.cluster.nodes[0].kill()
        self.cluster.nodes[0].start()
        self.wait_readiness(damaged, "incomplete")
        ended = self.cluster.ctl("maintenance", "end", damaged.tcp)
        self.assertEqual((ended.returncode, "(damaged)" in ended.stderr), (0, True), ended.stderr)
        self.assertNotIn("is ready", ended.stdout)
        clock_kit.shift_clock(sound, -7200)
        self.wait_readiness(damaged, "ok")
        self.assertIn("data-node-damaged", codes(status(self.cluster)))
        clock_kit.shift_clock(sound, 0)
        self.wait_readiness(damaged, "incomplete")
        self.assert_barred_until_healed(damaged, sound)

    def test_a_copy_that_is_damaged_while_no_server_runs(self):
        damaged, sound = self.begin_with(2)
        damaged.flush_shard(1)
        self.cluster.wait_files_recorded(damaged, 1)
        self.cluster.nodes[0].kill()
        damaged.kill()
        os.truncate(disk_kit.files_of(damaged, DATABASE, 1, ".tsm")[0], 0)
        self.cluster.nodes[0].start()
        damaged.start()
        self.wait_readiness(damaged, "incomplete")
        self.assert_barred_until_healed(damaged, sound)

    def test_a_copy_that_is_opened_without_its_files(self):
        damaged, _ = self.begin_with(2)
        damaged.flush_shard(1)
        self.cluster.wait_files_recorded(damaged, 1)
        disk_kit.restart(damaged, lambda: os.remove(disk_kit.files_of(damaged, DATABASE, 1, ".tsm")[0]))
        self.wait_readiness(damaged, "incomplete")

    def test_a_drop_that_one_node_has_missed_bars_no_other(self):
        node, _ = self.begin_with(2)
        self.cluster.let_the_leader_see()
        node.wipe_shard(1)
        for _ in range(3):
            self.assertIn("shards-under-replicated", codes(status(self.cluster)))
            self.assertEqual(self.readiness(node.tcp), "ok")

    def test_without_periodic_statistics_a_restart_still_ends_failed_writes(self):
        self.form(kit.QUICK, {"verify-interval": "0s", "node-statistics": "off"})
        full, other = self.add(has_small_disk=True), self.add()
        self.cluster.create_database(DATABASE, 2)
        other.write(DATABASE, lines(range(4000)), consistency="all")
        self.cluster.let_the_leader_see()
        disk_kit.fill(full)

        def fails_writes():
            other.write(DATABASE, bulk()[:20])
            self.cluster.ctl("maintenance", "start", other.tcp, "-dry-run")   # The leader reads the statistics.
            return self.readiness(full.tcp) == "writes-failing"
        pc.wait_for("the node is barred", fails_writes, 60, 1)
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.wait_readiness(full, "ok", seconds=pc.Exactly(60))
        self.assertEqual(full.bypassed().count(DATABASE), 4000)

    def holder(self):
        owners = [lease["owner"] for lease in self.cluster.leader().get_json("/leases")["leases"]]
        return next((node for node in self.cluster.data if self.cluster.node_id(node) in owners), None)

    def test_a_clock_that_is_40_days_ahead(self):
        nodes = self.begin_with(2, servers=3)
        nodes[0].create_continuous_query(DATABASE)
        ahead = pc.wait_for("a node has the lease", self.holder, 60, 0.3)
        (other,) = set(nodes) - {ahead}
        clock_kit.shift_clock(ahead, 40 * 86400)
        self.wait_readiness(ahead, "writes-failing")
        self.assertEqual(self.readiness(other.tcp), "ok")
        self.assertIn(f"the clock of data node {ahead.tcp}", str(status(self.cluster)))
        pc.wait_for("the other node computes results", other.continuous_query_runs, 30, 0.3)
        self.assertIn("continuous-query.gap", self.cluster.must("events"))

        clock_kit.shift_clock(ahead, 0)
        self.wait_readiness(ahead, "ok")
        self.cluster.must("transfer-leader", self.cluster.nodes[1].http)
        self.assertIs(self.holder(), other)
        other.kill()
        wait_status(self.cluster, "the last choice", lambda found: "continuous-queries-ahead" in codes(found), 90, 1)
        disk_kit.restart(ahead)
        pc.wait_for("the restarted node computes results", ahead.continuous_query_runs, 60, 0.3)
        self.assertNotIn("continuous-queries-ahead", codes(status(self.cluster)))

    def test_a_crash_loop(self):
        node, _ = self.begin_with(2)
        self.cluster.let_the_leader_see()

        def counts():
            metrics = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode()
            return (sorted(map(int, re.findall(r"(?m)^almanac_data_node_restarts_total\S+ (\d+)$", metrics))),
                    self.cluster.must("events").count("data-node.restart"))
        node.gateway.kill()
        node.gateway.start()
        for number in range(13):
            if number:
                disk_kit.restart(node, lambda: time.sleep(2))
            self.wait_readiness(node, "ok")
            pc.wait_for(f"{number} restarts", lambda n=number: counts() == ([0, n], min(n, 10)), 10, 0.3)
        self.assertIn("only 10 restarts in 24 hours", self.cluster.must("events"))

    def test_a_failing_name_server(self):
        self.form(dataclasses.replace(kit.QUICK, host="data.test"), {"heal-after": "5s"})
        names = dns_kit.NameServer(self)
        (server,) = self.cluster.nodes
        server.stop()
        server.settings["data-insecure-tls"] = True
        server.start()
        self.cluster.leader()
        named = self.add()
        self.settings = dataclasses.replace(self.settings, host=pc.LOOPBACK)
        self.add()
        self.cluster.create_database(DATABASE, 2)
        self.cluster.fill(2)
        self.cluster.join_data(2, self.settings)
        for names.mode, seconds in ((dns_kit.SILENT, 90), (dns_kit.FAILS, 15)):
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                found = status(self.cluster)
                self.assertNotRegex(json.dumps(found), "-force|influxd-ctl heal|data-node-down")
                time.sleep(3)
            self.assertIn("data-node-unresolved", codes(found))
        print(self.cluster.ctl("status").stdout)
        self.assertEqual(self.jobs(), [])
        self.assertIn("Plan: 2 shards", self.cluster.must("heal", named.tcp, "-dry-run"))
        names.mode = dns_kit.KNOWS_NO_NAME
        wait_status(self.cluster, "the node is down", lambda found: "data-node-down" in codes(found), 30, 1)
        self.wait_for_job()
        names.mode = dns_kit.ANSWERS
        self.wait_readiness(named, "ok")


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()
