#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A stop is planned: writers hardly notice one of the leader, and SIGTERM ends a server within 5 s at any moment."""
import contextlib
import http.client
import json
import os
import random
import socket
import threading
import time
import unittest

import harness
import process_cluster as pc

STOP_SECONDS = 5
GAP_SECONDS = 0.5
#: Writes of a hand-over that wait for each other: two votes, the new term's first entry, the client's command.
SYNCS = 4
POLLS = 200


@contextlib.contextmanager
def black_hole():
    """host:port where connecting neither succeeds nor fails: its queue of connections is full."""
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.socket())
        listener.bind((pc.LOOPBACK, 0))
        listener.listen(0)
        for _ in range(4):
            filler = stack.enter_context(socket.socket())
            filler.setblocking(False)
            filler.connect_ex(listener.getsockname())
        yield "%s:%d" % listener.getsockname()


class PlannedStop(unittest.TestCase):
    def test_stop_of_the_leader_under_writes(self):
        with harness.Cluster() as cluster:
            cluster.form()
            terms = harness.raft_term(cluster.leader())
            worst = 0.0   # beyond what the disk took
            names = []
            for turn in range(20):
                leader = cluster.leader()
                writers = harness.Writers(cluster.nodes, 3)
                for writer in writers.all:
                    writer.label += "-%d" % turn
                    writer.at = cluster.nodes.index(leader)
                with writers, harness.SlowestSync(cluster.root) as disk:
                    writers.wait_progress()
                    self.assertLess(leader.stop(), STOP_SECONDS)
                    writers.wait_progress()
                    # A member that comes back costs no pause either: the writers are still measured.
                    leader.start()
                    cluster.leader()
                    writers.wait_progress()
                worst = max(worst, writers.worst_gap() - SYNCS * disk.seconds)
                names += writers.acknowledged()
                self.assertEqual(leader.process.returncode, None)
            print("worst gap in 20 planned stops: %.0f ms" % (1000 * worst), flush=True)
            cluster.check_whole(acknowledged=names)
            self.assertLess(worst, GAP_SECONDS)
            self.assertEqual(harness.raft_term(cluster.leader()) - terms, 20, "one election for each stop, no other")


class StopAtAnyMoment(unittest.TestCase):
    def assert_stops(self, node):
        took = node.stop(seconds=STOP_SECONDS)
        self.assertEqual(node.process.returncode, 0, node.tail())
        return took

    def test_while_starting(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            for _ in range(15):
                node.start(wait=False)
                time.sleep(random.random() * 0.1)   # the random point
                node.stop(seconds=STOP_SECONDS)
                # Before it takes signals the system ends it.
                self.assertIn(node.process.returncode, (0, -15), node.tail())
            cluster.start_all()
            cluster.add_meta(node)
            for _ in range(15):
                self.assert_stops_or_signal(node)
                node.start(wait=False)
                time.sleep(random.random() * 0.1)
            self.assert_stops_or_signal(node)
            node.start()
            cluster.write_one("d-after")

    def assert_stops_or_signal(self, node):
        node.stop(seconds=STOP_SECONDS)
        self.assertIn(node.process.returncode, (0, -15), node.tail())

    def test_unjoined_and_alone(self):
        with harness.Cluster(1) as cluster:
            cluster.start_all()
            self.assert_stops(cluster.nodes[0])
            cluster.start_all()
            cluster.add_meta(cluster.nodes[0])
            self.assert_stops(cluster.nodes[0])

    def test_joining(self):
        with harness.Cluster(1) as cluster, black_hole() as nowhere:
            cluster.start_all()
            node = cluster.nodes[0]
            body = json.dumps({"group_id": "ab" * 16, "raft_id": 7,
                               "members": [{"raft_id": 1, "http": nowhere, "raft": nowhere}]})
            status, _, answer = pc.request(node.http, "POST", "/enlist", body)
            self.assertEqual(status, 204, answer)
            self.assertEqual(node.state()["state"], "joining")
            self.assert_stops(node)
            node.start()
            self.assertEqual(node.state()["state"], "joining")
            self.assert_stops(node)

    def test_without_a_leader(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            left = cluster.leader()
            for node in cluster.nodes:
                if node is not left:
                    node.kill()
            answers = []
            held = [threading.Thread(target=lambda: answers.append(self.try_write(left))) for _ in range(4)]
            for thread in held:
                thread.start()
            pc.wait_for("it has no leader any more", lambda: left.status()["leader"] == "", 10)
            self.assert_stops(left)
            for thread in held:
                thread.join(15)
            self.assertNotIn(200, answers)

    def test_single_server_without_a_quorum(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            for node in cluster.nodes:
                node.kill()
            left = cluster.nodes[0]
            left.start(args=("-single-server",))
            self.assertEqual(left.state()["state"], "member")
            self.assert_stops(left)

    def test_nothing_is_founded_any_more(self):
        """Joins that arrive while an unjoined node stops."""
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.start()
            node.process.terminate()
            pc.wait_for("it has seen the signal", lambda: "Signal received" in node.tail(), 5)
            while node.alive():
                try:
                    pc.request(node.http, "POST", "/join", "addr=" + node.http,
                               {"Content-Type": "application/x-www-form-urlencoded"}, timeout=STOP_SECONDS)
                except (OSError, http.client.HTTPException):
                    pass
            before = os.path.getsize(node.log)
            self.assertEqual(node.process.returncode, 0, node.tail())
            node.start()
            state = node.state()["state"]
            with open(node.log, "rb") as log:
                said = log.read(before).split(b"Signal received")[1]
            self.assertNotIn(b"Bootstrapped", said)
            self.assertEqual(state, "new")

    @staticmethod
    def try_write(node):
        try:
            return node.execute(harness.create("d-lost"), timeout=12)[0]
        except (OSError, http.client.HTTPException):
            return 0

    def test_with_held_polls(self):
        for role in ("leader", "follower"):
            with self.subTest(role=role), harness.Cluster() as cluster:
                cluster.form()
                cluster.wait_equal()
                leader = cluster.leader()
                node = leader if role == "leader" else next(n for n in cluster.nodes if n is not leader)
                polls = self.hold_polls(node, node.state()["index"])
                self.assert_stops(node)
                for poll in polls:
                    response = poll.getresponse()
                    self.assertEqual(response.status, 500)
                    self.assertEqual(json.loads(response.read()), {"error": "server closed"})
                    poll.close()

    def hold_polls(self, node, index):
        polls = []
        for _ in range(POLLS):
            poll = http.client.HTTPConnection(node.http, timeout=STOP_SECONDS)
            poll.request("GET", "/?index=%d" % index)
            polls.append(poll)
        # Answered after the polls were taken on: each loop of the server takes its requests in turn.
        for _ in range(20):
            node.status()
        return polls

    def test_during_a_join_that_hangs(self):
        with harness.Cluster(1) as cluster, black_hole() as nowhere:
            cluster.start_all()
            node = cluster.nodes[0]
            cluster.add_meta(node)
            answers = []

            def join():
                try:
                    answers.append(pc.request(node.http, "POST", "/join", "addr=" + nowhere,
                                              {"Content-Type": "application/x-www-form-urlencoded"}, timeout=20)[0])
                except (OSError, http.client.HTTPException):
                    answers.append(0)
            joins = [threading.Thread(target=join) for _ in range(10)]
            for thread in joins:
                thread.start()
            # The calls are on their way, more of them than there are workers.
            node.status()
            self.assert_stops(node)
            for thread in joins:
                thread.join(20)
            self.assertNotIn(200, answers)

    def test_during_a_join_that_catches_up(self):
        dead = "%s:%d" % (pc.LOOPBACK, pc.free_port())
        with harness.Cluster(1) as cluster, harness.fake_node(dead) as fake:
            cluster.start_all()
            node = cluster.nodes[0]
            cluster.add_meta(node)
            joining = threading.Thread(target=cluster.ctl, args=("add-meta", fake))
            joining.start()
            pc.wait_for("the learner is on record", lambda: len(node.state()["members"]) == 2)
            self.assert_stops(node)
            joining.join(20)
            # What is left of it has no vote, and the next attempt clears it.
            node.start()
            cluster.write_one("d-after")
            self.assertEqual(len(node.status()["peers"]), 1)


if __name__ == "__main__":
    harness.main()
