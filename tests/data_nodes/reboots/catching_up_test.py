# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node counts as a replica, and gets clients, only while it has the newest points."""
import os
import subprocess
import time

import disk_kit
import operator_kit as kit
import scenario
from certificate_kit import self_signed
from job_kit import DATABASE, lines, numbers_on
from scenario import data_node, pc
from status_kit import codes, note_codes, status, wait_status
from volume_kit import VolumeCase


class CatchingUp(VolumeCase):
    def test_the_status_is_not_ok_before_the_handoff_has_arrived(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        slow = data_node.Settings(extra={"hinted-handoff": {"retry-interval": "8s", "retry-max-interval": "8s"}})
        nodes = self.cluster.begin(2, settings=slow)
        nodes[0].write(DATABASE, lines([0]), consistency="all")
        self.cluster.let_the_leader_see()
        written = 1

        def status_before_the_handoff(stopped, running):
            """Tries again if the sender's timer fires before the status is read, and so delivers the points."""
            nonlocal written
            for _ in range(5):
                stopped.stop()
                running.write(DATABASE, lines(range(written, written + 800)))
                written += 800
                stopped.start()
                pc.wait_for("the leader sees the return", lambda: self.readiness(stopped.tcp) == "catching-up"
                            or len(numbers_on(stopped)) == written, pc.Exactly(10), 0.1)
                found = status(self.cluster)
                if len(numbers_on(stopped)) < written:
                    return found
            self.fail("the handoff always arrived before the status was read")

        # The second outage adds points to a queue that has delivered before. The third uses the other node's queue.
        for stopped, running in (nodes, nodes, reversed(nodes)):
            found = status_before_the_handoff(stopped, running)
            self.assertIn("data-node-catching-up", codes(found))
            self.assertEqual((found["survives"]["data_nodes"], found["shards"]["healthy"]), (0, 0))
            self.assertEqual(wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")["survives"],
                             {"servers": 0, "data_nodes": 1})
            self.assertEqual(numbers_on(stopped), list(range(written)))
            self.assertEqual(self.readiness(stopped.tcp), "ok")

    def test_an_owner_that_is_drained_while_it_catches_up_is_not_the_donor(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        slow = data_node.Settings(extra={"hinted-handoff": {"retry-interval": "40s", "retry-max-interval": "40s"}})
        behind, complete = self.cluster.begin(2, settings=slow)
        complete.write(DATABASE, lines(range(60)), consistency="all")
        heir = self.cluster.new_data(slow)
        self.cluster.must("add-data", heir.start().tcp)
        self.cluster.let_the_leader_see()
        behind.stop()
        complete.write(DATABASE, lines(range(60, 251)))
        behind.start()
        self.wait_readiness(behind, "catching-up")
        self.cluster.must("drain", behind.tcp, "-y")
        pc.wait_for("the new owner joins", lambda: heir in self.cluster.shards(DATABASE)[1], 30, 0.05)
        self.assertEqual((len(numbers_on(heir)), len(numbers_on(behind))), (251, 60))
        self.assertEqual(self.readiness(heir.tcp), "ok")

    def test_a_node_that_restarts_just_after_add_data_is_not_ready_before_its_handoff(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        slow = data_node.Settings(announce_interval="3s", extra={
            "hinted-handoff": {"retry-interval": "12s", "retry-max-interval": "12s"}})
        self.cluster.form()
        (sender,) = self.cluster.join_data(1, slow)
        self.cluster.let_the_leader_see()
        (added,) = self.cluster.join_data(1, slow)
        self.cluster.create_database(DATABASE, 2)
        added.kill()
        sender.write(DATABASE, lines(range(800)))
        added.start()
        self.assertEqual(numbers_on(added), [])
        pc.wait_for("the node is ready", lambda: self.readiness(added.tcp) == "ok", 60, 0.1)
        self.assertEqual(numbers_on(added), list(range(800)))

    def test_the_first_write_to_a_new_cluster_leaves_a_node_for_clients(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        # The leader checks a node's start only after its first announcement.
        nodes = self.cluster.begin(2, settings=data_node.Settings(announce_interval="1h"))
        nodes[0].write(DATABASE, lines([0]), consistency="all")
        self.cluster.leader().get_json("/data-nodes?refresh=true")
        self.assertEqual([self.readiness(node.tcp) for node in nodes], ["ok", "ok"])

    def test_a_delivered_queue_that_was_opened_again_holds_no_node_back(self):
        """A real node keeps the file of such a queue, and never makes an attempt that would show that it is empty."""
        self.cluster = self.enterContext(kit.Cluster(1))
        sender, target = self.cluster.begin(2, settings=data_node.Settings())
        sender.write(DATABASE, lines([0]), consistency="all")
        self.cluster.let_the_leader_see()
        target.stop()
        sender.write(DATABASE, lines(range(1, 100)))
        self.cluster.let_the_leader_see()   # The leader may not read the queue again before the sender's restart.
        target.start()
        pc.wait_for("the handoff", lambda: numbers_on(target) == list(range(100)), 30, 0.5)
        for node in (sender, target):
            disk_kit.restart(node)
            self.cluster.let_the_leader_see()
            wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 45)
            self.assertEqual(self.readiness(node.tcp), "ok")

    def test_a_node_with_a_full_disk_is_out_and_the_advice_brings_it_back(self):
        full, other = self.begin(2, small_disks=1)
        self.cluster.let_the_leader_see()
        disk_kit.fill(full)
        written = 1000

        def is_out():
            nonlocal written
            other.write(DATABASE, lines(range(written, written + 500)))
            written += 500
            return self.readiness(full.tcp) == "writes-failing"
        pc.wait_for("the node is out", is_out, 120, 0.5)
        found = status(self.cluster)
        self.assertEqual((found["shards"]["healthy"], found["survives"]["data_nodes"]), (0, 0))
        self.assertIn("influxd-ctl heal", next(r["do"] for r in found["reasons"] if r["code"] == "writes-failing"))
        self.assertEqual(self.readiness(other.tcp), "ok")
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.wait_readiness(full, "ok")
        self.cluster.must("heal", *kit.TO_THE_END)
        self.assert_only_on([full, other], range(written))

    def test_a_missed_delete_takes_no_node_out(self):
        nodes = self.begin(3, {"verify-interval": "36s"})
        for node in nodes[1:]:
            node.execute_here(f"DELETE FROM m WHERE time <= {scenario.START}", DATABASE)
        wait_status(self.cluster, "a finding", lambda found: "replicas-incomplete" in codes(found), 90)
        self.assertEqual({self.readiness(node.tcp) for node in nodes}, {"ok"})


class Warnings(VolumeCase):
    def test_a_certificate_that_expires_soon_is_a_warning_and_a_metric(self):
        self.cluster = self.enterContext(scenario.Cluster(1, {"data-use-tls": True, "data-insecure-tls": True})).form()
        files = [os.path.join(self.cluster.root, name) for name in ("node.crt", "node.key")]

        def issue(days):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", days, "-subj",
                            "/CN=localhost", "-out", files[0], "-keyout", files[1]], check=True, capture_output=True)
        issue("1")
        (node,) = self.cluster.join_data(1, data_node.Settings(tcp_tls=tuple(files)))
        found = wait_status(self.cluster, "the warning", lambda found: codes(found) == {"certificate-expiring"})
        self.assertIn(node.tcp, found["reasons"][0]["text"])
        metrics = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode().splitlines()
        (metric,) = [line for line in metrics if line.startswith("almanac_data_node_certificate_expiry_time_seconds")]
        self.assertAlmostEqual(float(metric.split()[-1]), time.time() + 86400, delta=600)
        disk_kit.restart(node, lambda: issue("365"))
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")

    def test_the_certificate_of_the_http_port_is_watched_until_the_node_restarts(self):
        if not scenario.REAL:
            self.skipTest("the fake has no TLS on its HTTP port")
        self.cluster = self.enterContext(scenario.Cluster(1, {"data-use-tls": True, "data-insecure-tls": True})).form()
        folder = os.path.join(self.cluster.root, "http")
        os.mkdir(folder)
        certificate, key = self_signed(folder, days=1)
        node = self.cluster.new_data(data_node.Settings(tcp_tls=self_signed(self.cluster.root), extra={
            "http": {"https-enabled": True, "https-certificate": certificate, "https-private-key": key}}))
        pc.wait_for("the node listens", node.start(wait=False).status, 30, 0.2)
        self.cluster.must("add-data", node.tcp)
        found = wait_status(self.cluster, "the warning", lambda found: codes(found) == {"certificate-expiring"})
        self_signed(folder)
        self.assertIn(node.tcp, found["reasons"][0]["text"])
        node.stop()
        node.start(wait=False)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")

    def test_continuous_queries_that_nobody_runs_are_a_note(self):
        self.cluster = self.enterContext(kit.Cluster(1))
        (node,) = self.cluster.begin(1, 1, data_node.Settings(continuous_query_interval="1h"))
        node.create_continuous_query(DATABASE)
        self.assertEqual(note_codes(status(self.cluster)), ["too-few-servers"])
        found = wait_status(self.cluster, "the note", lambda found: len(found["notes"]) > 1, 180, 5)
        self.assertEqual((found["verdict"], found["notes"][0]["code"]), ("ok", "continuous-queries-idle"))
        self.assertIn("run-interval", found["notes"][0]["advice"])
        node.settings = kit.QUICK
        disk_kit.restart(node)
        wait_status(self.cluster, "the note is gone", lambda found: note_codes(found) == ["too-few-servers"])


if __name__ == "__main__":
    scenario.main()
