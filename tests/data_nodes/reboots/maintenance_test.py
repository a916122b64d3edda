#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl maintenance: when a node may stop, and what holds while it is marked."""
import concurrent.futures
import json
import os
import time
import unittest

import operator_kit as kit
import scenario
import status_kit
from scenario import START, data_node, pc


def run(cluster, action, node, *flags, wait="40s", delay="0"):
    """`node` is a data node, a server or a name."""
    name = node if isinstance(node, str) else getattr(node, "tcp", node.http)
    return cluster.ctl("maintenance", action, name, "-wait", wait, "-delay", delay, *flags, timeout=330,
                       bind=next(server.http for server in cluster.nodes if server.alive()))


def readiness(cluster, node):
    return json.loads(pc.request(cluster.leader().http, "GET", "/data-ready?node=" + node.tcp)[2])["reason"]


class Maintenance(unittest.TestCase):
    def succeeds(self, *arguments, **options):
        done = run(*arguments, **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def refused(self, text, cluster, action, node, *flags):
        """Other obstacles may come first, such as a node that is still starting."""
        def is_refused():
            done = run(cluster, action, node, *flags, wait="0")
            self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
            if text not in done.stdout + done.stderr:
                raise ValueError(done.stdout + done.stderr)
            return True
        pc.wait_for(f"the refusal says {text!r}", is_refused, 30, 0.5)

    def test_end_lifts_the_mark_when_the_node_is_ready_or_the_wait_is_over(self):
        with kit.Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            first, second = cluster.begin(2)
            first.write("db", data_node.points(16, START), consistency="all")
            cluster.let_the_leader_see()
            self.succeeds(cluster, "start", first)
            first.stop()
            second.write("db", data_node.points(32, START))
            ending = pool.submit(self.succeeds, cluster, "end", first)
            starts_at = time.monotonic() + 4
            while not ending.done():
                self.assertEqual(status_kit.status(cluster)["reasons"], [])
                metrics = pc.request(cluster.leader().http, "GET", "/metrics")[2].decode()
                self.assertIn('almanac_shards{health="under-replicated"} 0', metrics)
                if not first.alive() and time.monotonic() > starts_at:
                    self.assertIn('almanac_shards{health="maintenance"} 1', metrics)
                    first.start(wait=False)
            self.assertIn("is ready", ending.result())
            self.assertEqual(readiness(cluster, first), "ok")

            self.succeeds(cluster, "start", first)
            first.stop()
            self.assertEqual(run(cluster, "end", first, wait="2s").returncode, 1)
            self.assertIn("data-node-down", status_kit.codes(status_kit.status(cluster)))

            os.remove(first.client_file)
            first.start()
            done = run(cluster, "end", first)
            self.assertEqual(done.returncode, 1)
            self.assertIn("add-data " + first.tcp, done.stderr)
            self.assertNotIn("waited", done.stderr)

    def test_a_node_stops_and_returns_complete_before_the_next_may_stop(self):
        with kit.Cluster(1, {"heal-after": "3s"}) as cluster:
            first, second = cluster.begin(2)
            first.write("db", data_node.points(16, START), consistency="all")
            (spare,) = cluster.join_data(1, kit.QUICK)
            self.succeeds(cluster, "end", first)
            self.assertIn("Would put data node " + first.tcp, self.succeeds(cluster, "start", first, "-dry-run"))
            self.assertEqual(readiness(cluster, first), "ok")

            answer = json.loads(self.succeeds(cluster, "start", str(cluster.node_id(first)), "-o", "json"))
            self.assertEqual((answer["type"], answer["address"], answer["outages"]), ("data", first.tcp, []))
            self.assertEqual(readiness(cluster, first), "maintenance")
            self.refused(first.tcp + " is in maintenance", cluster, "start", second, "-force")

            first.stop()
            second.write("db", data_node.points(16, START + 10**11))
            cluster.wait_down(first)
            time.sleep(8)   # Longer than heal-after.
            found = status_kit.status(cluster)
            self.assertEqual((found["verdict"], found["jobs"]), ("ok", []), found["reasons"])
            self.assertIn(first.tcp, " ".join(note["text"] for note in found["notes"]))
            self.assertEqual(cluster.owned_by(spare), set())
            self.succeeds(cluster, "start", first)

            first.start()
            for _ in range(2):
                self.succeeds(cluster, "end", first)
            self.assertEqual(readiness(cluster, first), "ok")
            self.succeeds(cluster, "start", second)
            second.stop()
            self.assertEqual(first.count("db"), 32)
            spare.kill()   # Otherwise heal-after soon gives it a replica, and then the first node may stop.
            self.refused("it is down", cluster, "end", second)
            self.refused(second.tcp + " is down", cluster, "start", first, "-force")

    def deliver_queue(self, cluster, purge_interval):
        """Returns a node that has just delivered a handoff queue."""
        sender, target = cluster.begin(2, settings=data_node.Settings(announce_interval="300ms", extra={
            "hinted-handoff": {"purge-interval": purge_interval}, "fake": {"keeps-delivered-queues": True}}))
        sender.write("db", data_node.points(16, START), consistency="all")
        target.stop()
        sender.write("db", data_node.points(16, START + 10**11))
        pc.wait_for("the points are queued", sender.handoff_queues)
        target.start()
        pc.wait_for("the queue is delivered", lambda: target.count("db") == 32, 30, 0.1)
        return sender

    def restart_and_write(self, cluster, node):
        node.stop()
        node.start()
        self.succeeds(cluster, "end", node)
        node.write("db", data_node.points(16, START + 2 * 10**11), consistency="all")

    def test_start_waits_until_a_delivered_queue_is_removed(self):
        with kit.Cluster(1) as cluster:
            sender = self.deliver_queue(cluster, "30s")
            done = run(cluster, "start", sender, wait="60s")
            self.assertEqual((done.returncode, sender.handoff_queues()), (0, set()), done.stderr)
            self.assertNotIn("delivered handoff queues", done.stdout + done.stderr)
            self.restart_and_write(cluster, sender)

    def test_start_warns_of_a_delivered_queue_that_remains(self):
        with kit.Cluster(1) as cluster:
            sender = self.deliver_queue(cluster, "1h")
            pc.wait_for("the sender may stop", lambda: not run(cluster, "start", sender, "-dry-run").returncode, 60, 1)
            done = run(cluster, "start", sender, wait="5s")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("has not removed its delivered handoff queues", done.stdout + done.stderr)
            with self.assertRaisesRegex(data_node.RequestError, "^500"):
                self.restart_and_write(cluster, sender)

    def test_only_one_of_two_callers_succeeds_and_a_mark_expires(self):
        with kit.Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            nodes = cluster.begin(2)
            cluster.fill(1)
            for _ in range(3):
                for node in nodes:
                    self.succeeds(cluster, "end", node)
                results = list(pool.map(lambda node: run(cluster, "start", node, wait="3s"), nodes))
                self.assertEqual(sorted(done.returncode for done in results), [0, 1], results)
                self.assertEqual(sorted(readiness(cluster, node) for node in nodes), ["maintenance", "ok"])
            for node in nodes:
                self.succeeds(cluster, "end", node)
            self.succeeds(cluster, "start", nodes[0], "-for", "6s")
            self.succeeds(cluster, "start", nodes[1])
            pc.wait_for("the first node is back", lambda: readiness(cluster, nodes[0]) == "ok", pc.Exactly(10), 0.2)

    def test_a_start_that_fails_after_its_delay_removes_its_mark(self):
        with kit.Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            first, second = cluster.begin(2)
            cluster.fill(1)
            for node in (first, second):
                self.succeeds(cluster, "end", node)
            started = pool.submit(run, cluster, "start", first, wait="3s", delay="4s")
            pc.wait_for("the node is marked", lambda: readiness(cluster, first) == "maintenance", 20, 0.1)
            second.kill()
            self.assertEqual(started.result().returncode, 1, started.result())
            self.assertIn(second.tcp + " is down", started.result().stderr)
            pc.wait_for("the mark is gone", lambda: readiness(cluster, first) == "ok", pc.Exactly(10), 0.2)

    def test_force_accepts_unreplicated_shards_but_no_job(self):
        with kit.Cluster(1, {"move-grace": "1h"}) as cluster:
            (owner,) = cluster.begin(1, copies=1)
            cluster.fill(1)
            self.refused("add -force", cluster, "start", owner)
            self.assertRegex(self.succeeds(cluster, "start", owner, "-force"), r"OUTAGE: shard \d+ of database db")
            self.succeeds(cluster, "end", owner)
            self.refused("has only 1 voter", cluster, "start", cluster.nodes[0])
            self.assertIn("OUTAGE: the meta servers", self.succeeds(cluster, "start", cluster.nodes[0], "-force"))
            self.succeeds(cluster, "end", cluster.nodes[0])

            (other,) = cluster.join_data(1, kit.QUICK)
            cluster.must("move-shard", owner.tcp, other.tcp, str(min(cluster.owned_by(owner))))
            for node in (owner, other):
                self.refused("(move, running) depends on " + node.tcp, cluster, "start", node, "-force")
            self.refused("influxd-ctl show lists them", cluster, "start", owner.http)
            too_long = run(cluster, "start", owner, "-for", "169h")
            self.assertEqual(too_long.returncode, 2)
            self.assertIn("at most 168h", too_long.stderr)

    def test_a_server_hands_over_and_the_quorum_holds(self):
        with kit.Cluster(3) as cluster:
            cluster.begin(1)
            leader = cluster.leader()
            self.succeeds(cluster, "start", leader)
            successor = cluster.leader()
            self.assertIsNot(successor, leader)
            self.refused(leader.http + " is in maintenance", cluster, "start", successor)
            leader.stop()
            status_kit.wait_status(cluster, "the stopped server is only a note", lambda found: (
                found["verdict"] == "ok" and any(server["state"] != "up" for server in found["servers"])))
            self.refused("down or behind", cluster, "end", leader)
            self.refused(leader.http + " is down or behind", cluster, "start", successor)
            leader.start()
            self.succeeds(cluster, "end", leader)
            self.succeeds(cluster, "start", successor)

    def test_end_waits_for_a_servers_announcement(self):
        settings = {"gossip-frequency": "250ms", "announcement-expiration": "5s"}
        with scenario.Cluster(3, settings) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            cluster.form()
            server = cluster.nodes[-1]
            self.succeeds(cluster, "start", server)
            server.stop()
            server.environment |= {"INFLUXDB_META_GOSSIP_FREQUENCY": "1h",
                                   "INFLUXDB_META_ANNOUNCEMENT_EXPIRATION": "2h"}
            server.start()
            # The announcement that it sends at its start expires.
            time.sleep(7)
            expired = run(cluster, "end", server, wait="2s")
            self.assertEqual(expired.returncode, 1)
            self.assertIn("has not received its announcement", expired.stderr)
            self.assertIn("silent-nodes", str(status_kit.status(cluster)["reasons"]))

            self.succeeds(cluster, "start", server)
            ending = pool.submit(self.succeeds, cluster, "end", server)
            concurrent.futures.wait([ending], 1)
            successor = next(each for each in cluster.nodes if each not in (cluster.leader(), server))
            cluster.must("transfer-leader", successor.http)
            self.assertFalse(concurrent.futures.wait([ending], 3).done)
            self.assertNotIn("silent-nodes", str(status_kit.status(cluster)["reasons"]))
            server.stop()
            server.environment["INFLUXDB_META_GOSSIP_FREQUENCY"] = "250ms"
            server.start()
            self.assertIn("Maintenance has ended", ending.result())
            self.assertNotIn("silent-nodes", str(status_kit.status(cluster)["reasons"]))

    def test_start_continues_when_the_leader_dies(self):
        with kit.Cluster(3) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            node, _ = cluster.begin(2)
            cluster.fill(1)
            cluster.must("transfer-leader", cluster.nodes[0].http)
            started = pool.submit(run, cluster, "start", node, delay="3s")
            pc.wait_for("the node is marked", lambda: readiness(cluster, node) == "maintenance", 30, 0.1)
            cluster.nodes[0].kill()
            self.assertEqual(started.result().returncode, 0, started.result())
            self.assertEqual(readiness(cluster, node), "maintenance")


if __name__ == "__main__":
    scenario.main()
