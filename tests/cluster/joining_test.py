#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Joins that are cut off, that meet each other, that start by themselves, and that are refused."""
import subprocess
import threading
import time
import unittest

import harness
import process_cluster as pc
from membership_test import members, meta_nodes, post

#: A join takes some 200 ms; the actor is killed at each of these fractions of a whole one.
FRACTIONS = [0.1, 0.3, 0.5, 0.7, 0.9]


def is_whole(nodes):
    """Every node names the same members, and exactly those are listed in the metadata; no learner is left."""
    views = [(sorted(http for _, http in members(n)), sorted(meta_nodes(n)), len(n.status()["peers"] or []))
             for n in nodes]
    record, listed, voters = views[0]
    return all(v == views[0] for v in views) and record == listed and len(record) == voters


class CutOff(unittest.TestCase):
    """Three members, and a fourth that joins while somebody dies."""

    def form(self):
        self.cluster.form()
        self.three = self.cluster.nodes[:]
        self.fourth = self.cluster.add_node("node4", settings=harness.QUICK).start()
        began = time.monotonic()
        self.cluster.add_meta(self.fourth)
        self.seconds = time.monotonic() - began
        self.remove_fourth()

    def leader(self):
        """Whom the three agree on: one of them, or the fourth."""
        def agreed():
            named = {n.status()["leader"] for n in self.three}
            return next((n for n in self.cluster.nodes if named == {n.raft}), None)
        return pc.wait_for("the three agree on a leader", agreed)

    def remove_fourth(self):
        status, text = post(self.leader(), "/remove", "httpAddr=%s&force=true" % self.fourth.http)
        self.assertEqual(status, 204, text)
        harness.wait_members(self.three, 3)
        pc.wait_for("the fourth is out", lambda: self.fourth.state()["state"] in ("removed", "new"), 20)

    def start_join(self, bind):
        """The operator's command, under way."""
        return subprocess.Popen([harness.BIN + "/influxd-ctl", "-bind", bind.http, "add-meta", self.fourth.http],
                                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def check(self, what):
        """In or out, never between; and the operator's next command works."""
        pc.wait_for("whole after %s" % what, lambda: is_whole(self.three), 30)

        def added():
            done = self.cluster.ctl("add-meta", self.fourth.http, bind=self.leader().http)
            return done.returncode == 0
        pc.wait_for("add-meta works after %s" % what, added, 30, interval=0.2)
        pc.wait_for("the fourth follows after %s" % what, lambda: is_whole(self.three + [self.fourth]), 20)
        self.cluster.check_whole()
        self.remove_fourth()

    def run_with(self, kill):
        with harness.Cluster(settings=harness.QUICK) as self.cluster:
            self.form()
            for fraction in FRACTIONS:
                bind = self.leader()
                caller = self.start_join(bind)
                # The moment of death is what is tried out here, not a wait for something.
                time.sleep(self.seconds * fraction)
                kill(caller, bind)
                caller.wait(90)
                self.check("a death at %.2f" % fraction)

    def test_the_leader_dies_at_every_step(self):
        def kill(_, leader):
            leader.kill()
            leader.start()
        self.run_with(kill)

    def test_the_joining_node_dies_at_every_step(self):
        def kill(*_):
            self.fourth.kill()
            self.fourth.start()
        self.run_with(kill)

    def test_the_caller_dies_at_every_step(self):
        self.run_with(lambda caller, _: caller.kill())


class Founding(unittest.TestCase):
    def test_the_founder_dies_at_every_step(self):
        seconds = 0.6
        for fraction in FRACTIONS:
            with harness.Cluster(2, settings=harness.QUICK) as cluster:
                founder, other = cluster.start_all().nodes
                caller = subprocess.Popen([harness.BIN + "/influxd-ctl", "-bind", founder.http, "add-meta", other.http],
                                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                          stderr=subprocess.DEVNULL)
                # The moment of death is what is tried out here, not a wait for something.
                time.sleep(seconds * fraction)
                founder.kill()
                founder.start()
                caller.wait(90)
                for node in (founder, other):
                    pc.wait_for("add-meta works after a death at %.2f" % fraction,
                                lambda n=node: cluster.ctl("add-meta", n.http).returncode == 0, 30, interval=0.2)
                pc.wait_for("one cluster", lambda: is_whole(cluster.nodes), 20)
                cluster.write_one("d-1")
                cluster.check_whole(acknowledged=["d-1"])


class ByThemselves(unittest.TestCase):
    def test_M10_three_with_join_peers_form_one_cluster(self):
        with harness.Cluster() as cluster:
            peers = [n.http for n in cluster.nodes]
            for node in cluster.nodes:
                node.settings = {"join": peers}
            cluster.start_all()
            harness.wait_members(cluster.nodes, 3, 60)
            pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 20)
            cluster.write_one("d-1")
            cluster.check_whole(acknowledged=["d-1"])
            # Who is in a cluster asks nobody any more.
            cluster.nodes[0].stop()
            cluster.nodes[0].start()
            cluster.check_whole()

    def test_M10_one_seed_is_enough(self):
        with harness.Cluster(2) as cluster:
            seed, late = cluster.nodes
            nobody = "%s:%d" % (pc.LOOPBACK, pc.free_port())
            late.settings = {"join": [nobody, seed.http]}
            late.start()
            cluster.add_meta(seed.start(), bind=seed.http)
            harness.wait_members(cluster.nodes, 2, 60)
            pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 20)

    def test_a_stop_ends_the_attempts(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.settings = {"join": ["%s:%d" % (pc.LOOPBACK, pc.free_port())]}
            node.start()
            pc.wait_for("it has tried", lambda: "join peer" in node.tail(), 20)
            self.assertLess(node.stop(), 5)

    def test_two_told_to_join_each_other_at_once(self):
        with harness.Cluster(2) as cluster:
            one, other = cluster.start_all().nodes
            answers = []

            def ask(node, target):
                for _ in range(20):
                    answer = post(node, "/join", "addr=" + target.http)
                    answers.append(answer)
                    # 409: both founded at once; 503 and 307: not settled yet. All say: again.
                    if answer[0] not in (409, 503):
                        return
            threads = [threading.Thread(target=ask, args=pair) for pair in ((one, other), (other, one))]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            harness.wait_members(cluster.nodes, 2, 30)
            pc.wait_for("one cluster", lambda: is_whole(cluster.nodes), 20)
            self.assertTrue(any(status == 200 for status, _ in answers), answers)
            cluster.check_whole()


class Refused(unittest.TestCase):
    def test_addresses_that_others_cannot_reach(self):
        with harness.Cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            cluster.add_meta(node)
            before = (node.state()["applied"], members(node))
            for raft, text in [("0.0.0.0:8089", "placeholder"), (":8089", "not a valid host:port"),
                               ("nowhere.invalid:8089", "does not resolve"), ("192.0.2.7:8089", "loopback address")]:
                with harness.fake_node(raft) as fake:
                    status, answer = post(node, "/join", "addr=" + fake)
                    self.assertEqual(status, 500)
                    self.assertIn(text, answer)
                    self.assertIn("set hostname", answer)
            self.assertEqual((node.state()["applied"], members(node)), before)

    def test_a_dead_raft_port_costs_a_lone_member_nothing(self):
        dead = "%s:%d" % (pc.LOOPBACK, pc.free_port())
        with harness.Cluster(1) as cluster, harness.fake_node(dead) as fake:
            node = cluster.start_all().nodes[0]
            cluster.add_meta(node)
            before = members(node)
            with harness.Writers([node], 1) as writers:
                status, text = post(node, "/join", "addr=" + fake)
                writers.wait_progress()
            self.assertEqual(status, 500)
            self.assertIn("catch up through its raft address " + dead, text)
            self.assertLess(writers.worst_gap(), 1.0)
            self.assertEqual(members(node), before)
            cluster.check_whole(acknowledged=writers.acknowledged())


if __name__ == "__main__":
    harness.main()
