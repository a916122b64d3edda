#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Restarts that lose processes, files or addresses: each ends in one whole cluster or in a clear refusal, and an empty
state is never served as if it were the cluster's."""
import glob
import http.client
import json
import os
import shutil
import threading
import time
import unittest

import harness
import process_cluster as pc

STALE_AFTER = 10


def post_form(node, path, body, timeout=60):
    return pc.request(node.http, "POST", path, body, {"Content-Type": "application/x-www-form-urlencoded"}, timeout)


def remove(cluster, gone):
    """POST /remove at the leader, without asking the node itself."""
    leader = cluster.leader(among=[n for n in cluster.nodes if n.alive() and n is not gone])
    status, _, body = post_form(leader, "/remove", "httpAddr=" + gone.http + "&force=true")
    if status != 204:
        raise pc.ClusterError("remove answered %d %r" % (status, body))


class Restarts(unittest.TestCase):
    def filled(self, cluster, count=20):
        """Forms the cluster, writes; returns the names."""
        cluster.form()
        names = ["d-%d" % i for i in range(count)]
        writer = pc.Writer(cluster.nodes)
        for name in names:
            writer.write(harness.create(name))
        cluster.wait_equal()
        for node in cluster.nodes:
            pc.wait_for("%s is a member in its files, too" % node.name,
                        lambda n=node: n.state()["state"] == "member")
        return names

    def test_all_three_at_once(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            before = cluster.wait_equal()
            for node in cluster.nodes:
                node.process.kill()
            for node in cluster.nodes:
                node.process.wait()
            cluster.start_all()
            cluster.check_whole(acknowledged=names)
            self.assertEqual([n.state()["index"] for n in cluster.nodes], [before["index"]] * 3)
            self.assertEqual({n.state()["public_digest"] for n in cluster.nodes}, {before["public_digest"]})
            cluster.write_one("d-after")
            cluster.check_whole(acknowledged=names + ["d-after"])

    def test_one_that_missed_a_join_follows_whoever_joined(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster, 3)
            away = cluster.nodes[2]
            away.stop()
            newcomer = cluster.add_node("node4")
            newcomer.start()
            cluster.add_meta(newcomer, bind=cluster.nodes[0].http)
            moved = cluster.ctl("transfer-leader", newcomer.http, bind=cluster.nodes[0].http)
            self.assertEqual(moved.returncode, 0, moved.stderr)
            self.assertIs(cluster.leader(among=[n for n in cluster.nodes if n is not away]), newcomer)
            away.start()
            cluster.check_whole(acknowledged=names)

    def test_raft_files_gone(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            victim = cluster.nodes[2]
            victim.stop()
            raft = os.path.join(victim.dir, "raft")
            for what in ("log/*", "snapshots/*", ""):
                kept = raft + ".kept"
                shutil.copytree(raft, kept)
                if what:
                    matched = glob.glob(os.path.join(raft, what)) or glob.glob(os.path.join(raft, what[:-3] + "*"))
                    self.assertTrue(matched, "nothing below %s is %s: %s" % (raft, what, os.listdir(raft)))
                    for path in matched:
                        os.remove(path) if os.path.isfile(path) else shutil.rmtree(path)
                else:
                    shutil.rmtree(raft)
                self.assert_refuses_to_start(victim)
                shutil.rmtree(raft, ignore_errors=True)
                os.rename(kept, raft)
            cluster.write_one("d-meanwhile")
            # The way back that the message names.
            shutil.rmtree(raft)
            remove(cluster, victim)
            shutil.rmtree(victim.dir)
            victim.start()
            cluster.add_meta(victim)
            harness.wait_members(cluster.nodes, 3)
            cluster.check_whole(acknowledged=names + ["d-meanwhile"])

    def assert_refuses_to_start(self, node):
        before = os.path.getsize(node.log)
        node.start(wait=False)
        self.assertNotEqual(node.process.wait(10), 0)
        with open(node.log, encoding="utf-8") as f:
            f.seek(before)
            said = f.read()
        for words in ("this node is a member of a cluster", node.dir, "influxd-ctl remove-meta", "influxd-ctl add-meta"):
            self.assertIn(words, said)

    def test_meta_directory_emptied(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            victim = cluster.nodes[1]
            victim.kill()
            shutil.rmtree(victim.dir)
            rest = [n for n in cluster.nodes if n is not victim]
            poll = "/?index=%d" % rest[0].state()["index"]
            for node in rest:
                node.pause()   # Otherwise it is re-admitted at once.
            victim.start()
            self.assertEqual(victim.state()["state"], "new")
            self.assert_serves_nothing(victim)
            # Held there, a data node would miss what happens in the cluster.
            self.assertEqual(pc.request(victim.http, "GET", poll)[0], 500)
            for node in rest:
                node.resume()
            pc.wait_for("it votes under a new raft id", lambda: [
                (m["raft_id"], m["voter"]) for m in victim.state()["members"]] == [(1, True), (3, True), (4, True)], 30)
            harness.wait_members(cluster.nodes, 3)
            cluster.check_whole(acknowledged=names)
            self.assertEqual(len(victim.state()["members"]), 3)

    def assert_serves_nothing(self, node):
        """It answers as a node that never joined anything, and nobody can take that for a cluster's state."""
        self.assertEqual(node.status()["leader"], "")
        status, headers, body = pc.request(node.http, "GET", "/?index=0")
        self.assertEqual((status, headers.get("Almanac-Group")), (200, None))
        self.assertEqual(harness.wire.decode_state(body)["ClusterID"], 0)
        self.assertEqual(node.execute(harness.create("d-lost"))[0], 503)

    def test_another_address(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            for role in ("follower", "leader"):
                leader = cluster.leader()
                moved = leader if role == "leader" else next(n for n in cluster.nodes if n is not leader)
                ids = self.raft_ids(moved)
                moved.stop()
                moved.http, moved.raft = ("%s:%d" % (pc.LOOPBACK, pc.free_port()) for _ in range(2))
                moved.start()
                self.wait_records(cluster, moved)
                self.assertEqual(self.raft_ids(moved), ids)
                cluster.write_one("d-moved-" + role)
                names.append("d-moved-" + role)
                self.assert_lists_all(cluster.check_whole(acknowledged=names), cluster.nodes)
            # The peers reach it where it is now: it can lead.
            for node in cluster.nodes:
                if node is not moved:
                    continue
                others = [n for n in cluster.nodes if n is not moved]
                others[0].kill()
                cluster.write_one("d-with-moved", among=[moved, others[1]])
                others[0].start()
            cluster.check_whole(acknowledged=names + ["d-with-moved"])

    def test_two_under_other_addresses(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            for node in cluster.nodes:
                node.kill()
            for node in cluster.nodes[1:]:
                node.http, node.raft = ("%s:%d" % (pc.LOOPBACK, pc.free_port()) for _ in range(2))
            cluster.start_all()
            for node in cluster.nodes[1:]:
                self.wait_records(cluster, node, 40)
            self.assert_lists_all(cluster.check_whole(acknowledged=names), cluster.nodes)

    @staticmethod
    def raft_ids(node):
        return [m["raft_id"] for m in node.state()["members"]]

    def wait_records(self, cluster, moved, seconds=20):
        def told(node):
            return (any(m["http"] == moved.http and m["raft"] == moved.raft for m in node.state()["members"])
                    and any(n["Addr"] == moved.http and n["TCPAddr"] == moved.raft
                            for n in harness.state_of(node)["MetaNodes"]))
        for node in cluster.nodes:
            pc.wait_for("%s knows where %s is now" % (node.name, moved.name), lambda n=node: told(n), seconds)

    def assert_lists_all(self, state, nodes):
        self.assertEqual({n["Addr"] for n in state["MetaNodes"]}, {n.http for n in nodes})

    def test_two_without_the_third(self):
        with harness.Cluster() as cluster:
            names = self.filled(cluster)
            for node in cluster.nodes:
                node.kill()
            two = cluster.nodes[:2]
            for node in two:
                node.start()
            cluster.check_whole(among=two, acknowledged=names)
            cluster.write_one("d-two", among=two)
            cluster.nodes[2].start()
            cluster.check_whole(acknowledged=names + ["d-two"])


class AskedWhileStarting(unittest.TestCase):
    """Whoever asks a member the moment it listens gets its state or an error, and changes nothing."""
    ROUNDS = 6

    def hammer(self, node, ask):
        """Restarts the node again and again under requests; returns the answers that came."""
        answers = []
        for _ in range(self.ROUNDS):
            node.stop()
            ended = threading.Event()

            def keep_asking(over=ended):
                while not over.is_set():
                    try:
                        answers.append(ask(node))
                    except (OSError, http.client.HTTPException):
                        over.wait(0.0001)
            askers = [threading.Thread(target=keep_asking) for _ in range(8)]
            for asker in askers:
                asker.start()
            try:
                node.start()
                pc.wait_for("it leads", lambda: node.status()["leader"] != "")
            finally:
                ended.set()
                for asker in askers:
                    asker.join(30)
        return answers

    def assert_kept(self, ask):
        with harness.Cluster(1, settings=harness.QUICK) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            cluster.write_one("d-kept")
            group = pc.request(node.http, "GET", "/?index=0")[1]["Almanac-Group"]
            answers = self.hammer(node, ask)
            self.assertTrue(answers)
            self.assertEqual(pc.request(node.http, "GET", "/?index=0")[1]["Almanac-Group"], group)
            cluster.check_whole(acknowledged=["d-kept"])
            return answers

    def test_join(self):
        self.assert_kept(lambda node: post_form(node, "/join", "addr=" + node.http)[0])

    def test_enlist(self):
        body = json.dumps({"group_id": "ab" * 16, "raft_id": 7, "members": [
            {"raft_id": 1, "http": "127.0.0.1:1", "raft": "127.0.0.1:1"}]})
        self.assertNotIn(204, self.assert_kept(lambda node: pc.request(node.http, "POST", "/enlist", body)[0]))

    def test_read(self):
        def read(node):
            status, headers, _ = pc.request(node.http, "GET", "/?index=0")
            return status, "Almanac-Group" in headers
        self.assertNotIn((200, False), self.assert_kept(read))


class LoneMember(unittest.TestCase):
    def test_one_of_three(self):
        with harness.Cluster() as cluster:
            cluster.form()
            names = ["d-%d" % i for i in range(20)]
            for name in names:
                cluster.write_one(name)
            cluster.wait_equal()
            for node in cluster.nodes:
                node.kill()
            lone, dead = cluster.nodes[0], cluster.nodes[1:]
            began = time.monotonic()
            lone.start()
            status, headers, _ = pc.request(lone.http, "GET", "/?index=0&wait=500", timeout=STALE_AFTER + 10)
            self.assertEqual((status, headers.get("Almanac-Stale")), (204, "true"))
            status, headers, body = pc.request(lone.http, "GET", "/?index=0", timeout=STALE_AFTER + 10)
            took = time.monotonic() - began
            self.assertEqual(status, 200, body)
            self.assertEqual(headers.get("Almanac-Stale"), "true")
            self.assertGreaterEqual(took, STALE_AFTER - 0.1)
            self.assertLess(took, STALE_AFTER + 5)
            state = harness.wire.decode_state(body)
            self.assertGreater(state["Index"], 0)
            self.assertEqual(len(state["MetaNodes"]), 3)
            self.assertEqual(lone.execute(harness.create("d-lost"), timeout=15)[0], 503)
            shown = cluster.ctl("show", bind=lone.http)
            self.assertEqual(shown.returncode, 1, shown.stdout)
            self.assertRegex(shown.stderr, "no leader")
            up, down = shown.stderr.split("down:")
            self.assertIn(lone.http, up)
            for node in dead:
                self.assertIn(node.http, down)
            for node in dead:
                node.start()
            cluster.check_whole(acknowledged=names)
            status, headers, _ = pc.request(lone.http, "GET", "/?index=0")
            self.assertEqual((status, headers.get("Almanac-Stale")), (200, None))
            self.assertEqual(cluster.ctl("show", bind=lone.http).returncode, 0)

    @unittest.skipUnless(os.geteuid() == 0, "takes root, who tries a server out before its own user starts it")
    def test_root_makes_nothing_where_another_user_is_at_home(self):
        with harness.Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            os.makedirs(node.dir)
            os.chown(node.dir, 65534, 65534)
            node.start(wait=False)
            self.assertEqual(node.process.wait(10), 1)
            self.assertRegex(node.tail(2000), "belongs to another user.*runuser")
            self.assertEqual(os.listdir(node.dir), [])


if __name__ == "__main__":
    harness.main()
