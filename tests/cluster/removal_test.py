#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Removing members while things die: the cluster ends whole, with the node in or out, and the next command works."""
import json
import os
import random
import re
import stat
import threading
import time
import unittest

import harness
import process_cluster as pc

#: What the log says at each step of a removal, and who says it. "Any" is whoever leads, the old leader or the new one.
RECORDED = "Removal recorded"
HANDS_OVER = "Transferring leadership before removal"
TAKES_OUT = "Removing the member from the Raft configuration"
IS_OUT = "Removed the member from the Raft configuration"
FINISHED = "Removal finished"
CONFIRMED = "The cluster confirms that this node was removed"
WIPED = "Raft state deleted"

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def ask(node, method, path, body=None, timeout=60):
    """-> (status, error text or body, headers)"""
    status, headers, answer = pc.request(node.http, method, path, body, FORM if body else {}, timeout)
    try:
        return status, json.loads(answer).get("error", ""), headers
    except ValueError:
        return status, answer.decode("utf-8", "replace"), headers


def remove(cluster, node, force=False, among=None, leader=None):
    """POST /remove at whoever leads; follows one redirect as a client would."""
    form = "httpAddr=" + node.http + ("&force=true" if force else "")
    asked = leader or cluster.leader(among=among)
    status, text, headers = ask(asked, "POST", "/remove", form)
    if status == 307:
        asked = next(n for n in cluster.nodes if "//" + n.http + "/" in headers["Location"])
        status, text, headers = ask(asked, "POST", "/remove", form)
    return status, text, headers


def members(node):
    return {m["http"] for m in node.state()["members"] if m["voter"]}


def meta_nodes(node):
    return {n["Addr"] for n in harness.state_of(node)["MetaNodes"]}


def raft_id(node, seen_by):
    return next(m["raft_id"] for m in seen_by.state()["members"] if m["http"] == node.http)


def identity(node):
    with open(os.path.join(node.dir, "node.json"), encoding="utf-8") as f:
        return json.load(f)


def raft_files(node):
    found = []
    for folder, _, names in os.walk(os.path.join(node.dir, "raft")):
        found += [os.path.join(folder, n) for n in names]
    return found


def wait_retired(node, seconds=20):
    pc.wait_for("%s finds itself removed" % node.name, lambda: node.state()["state"] == "removed", seconds)
    pc.wait_for("%s deletes its Raft state" % node.name, lambda: not raft_files(node))


class LogKiller(threading.Thread):
    """Kills a node as soon as one of the logs says something new that holds `line`."""

    def __init__(self, nodes, line, kill):
        super().__init__(daemon=True)
        self.logs = {n.log: os.path.getsize(n.log) for n in nodes}
        self.nodes = {n.log: n for n in nodes}
        self.line, self.kill = line.encode(), kill
        self.hit = False
        self.ending = threading.Event()

    def run(self):
        files = {path: open(path, "rb") for path in self.logs}
        for path, file in files.items():
            file.seek(self.logs[path])
        rest = dict.fromkeys(files, b"")
        while not self.ending.is_set() and not self.hit:
            for path, file in files.items():
                rest[path] += file.read()
                if self.line in rest[path]:
                    self.kill(self.nodes[path])
                    self.hit = True
                    break
                rest[path] = rest[path][-200:]
            time.sleep(0.0002)
        for file in files.values():
            file.close()

    def end(self):
        self.ending.set()
        self.join()
        return self.hit


class Removal(unittest.TestCase):
    def settle(self, cluster, target):
        """In or out, and nothing between; returns whether it is in."""
        rest = [n for n in cluster.nodes if n is not target]

        def settled():
            # A removal that the last leader recorded shows only once the next one has committed something.
            leader = next((n for n in cluster.nodes if n.status()["leader"] == n.raft), None)
            if leader is None:
                return False
            newest = leader.get_json("/debug/state?consistent=true")["applied"]
            states = [n.state() for n in rest]
            if any(s["applied"] < newest for s in states):
                return False
            if any(r["step"] != "finished" for s in states for r in s["removals"]):
                return False
            inside = [target.http in members(n) for n in rest]
            listed = [target.http in meta_nodes(n) for n in rest]
            on_record = [target.http in {m["http"] for m in s["members"]} for s in states]
            if len(set(inside + listed + on_record)) != 1:
                return False
            return target.state()["state"] == ("member" if inside[0] else "removed") and \
                (not inside[0] or target.status()["leader"] != "")
        pc.wait_for("%s is in or out" % target.name, settled, 30)
        is_in = target.http in members(rest[0])
        whole = cluster.nodes if is_in else rest
        harness.wait_members(whole, len(whole))
        cluster.leader(among=whole)
        if not is_in:
            wait_retired(target)
            self.assertEqual(identity(target)["state"], "removed")
        return is_in

    def one_round(self, cluster, target, line, victim, leaving):
        """Starts a removal, kills `victim` when `line` is said, and checks what becomes of it."""
        rest = [n for n in cluster.nodes if n is not target]
        leader = cluster.leader()
        asked = rest[0] if leader is target else leader
        old_id = raft_id(target, rest[0])
        done = []

        def kill(speaker):
            dead = {"leader": speaker if speaker is not target or leader is target else leader,
                    "target": target}[victim]
            dead.kill()
            done.append(dead)
        killer = LogKiller(cluster.nodes, line, kill)
        killer.start()
        answers = []

        def call():
            try:
                if leaving:
                    answers.append(ask(target, "POST", "/leave", timeout=40)[:2])
                else:
                    answers.append(ask(leader, "POST", "/remove", "httpAddr=" + target.http, timeout=40)[:2])
            except Exception as e:  # Whatever a killed server does to the connection.
                answers.append(e)
        caller = threading.Thread(target=call, daemon=True)
        caller.start()
        pc.wait_for("somebody says: " + line, lambda: killer.hit or (answers and killer.hit), 30)
        killer.end()
        for node in done:
            node.start()
        caller.join(60)
        is_in = self.settle(cluster, target)
        if not is_in:
            self.assertRaises(StopIteration, raft_id, target, rest[0])
        # The operator's next command works, whatever became of the last one.
        status, text, _ = remove(cluster, target, among=cluster.nodes if is_in else rest)
        if is_in:
            self.assertEqual(status, 204, text)
        else:
            self.assertEqual((status, text), (500, "node not found: " + target.http))
        self.assertFalse(self.settle(cluster, target))
        cluster.add_meta(target, bind=asked.http)
        harness.wait_members(cluster.nodes, len(cluster.nodes))
        self.assertGreater(raft_id(target, rest[0]), old_id, "a raft id is never used twice")
        return "in" if is_in else "out"

    def rounds(self, size, plans, leaving=False):
        with harness.Cluster(size, settings=harness.QUICK) as cluster:
            cluster.form()
            cluster.write_one("d-before")
            for target_leads, line, victim in plans:
                what = "%d members, the %s goes, the %s dies at %r" % (
                    size, "leader" if target_leads else "follower", victim, line)
                print(what, flush=True)
                leader = cluster.leader()
                target = leader if target_leads else next(n for n in cluster.nodes if n is not leader)
                print("%s: %s" % (what, self.one_round(cluster, target, line, victim, leaving)), flush=True)
            cluster.check_whole(acknowledged=["d-before"])

    def test_M21_the_leader_dies_at_each_step(self):
        self.rounds(3, [(False, line, "leader") for line in (RECORDED, TAKES_OUT, IS_OUT, FINISHED)])

    def test_M21_the_target_dies_at_each_step(self):
        self.rounds(3, [(False, line, "target") for line in (RECORDED, TAKES_OUT, IS_OUT, FINISHED, WIPED)])

    def test_M21_leaving_while_things_die(self):
        """The server that goes is the caller as well."""
        self.rounds(3, [(True, HANDS_OVER, "leader"), (True, IS_OUT, "target"), (False, TAKES_OUT, "leader"),
                        (False, IS_OUT, "target")], leaving=True)

    def test_M21_the_leader_goes_and_dies_at_each_step(self):
        self.rounds(3, [(True, line, victim) for line, victim in (
            (RECORDED, "leader"), (HANDS_OVER, "leader"), (TAKES_OUT, "leader"), (IS_OUT, "target"))])

    def test_M21_of_two_one_goes(self):
        self.rounds(2, [(False, TAKES_OUT, "leader"), (False, IS_OUT, "leader"), (False, IS_OUT, "target"),
                        (True, HANDS_OVER, "leader"), (True, IS_OUT, "leader"), (True, IS_OUT, "target")])

    def test_M21_of_two_who_remove_each_other_one_stays(self):
        def has_it(node):
            status, _, state = pc.request(node.http, "GET", "/?index=0")
            return status == 200 and "d-kept" in harness.names_in(harness.wire.decode_state(state))

        for _ in range(5):
            with harness.Cluster(2, settings=harness.QUICK) as cluster:
                cluster.form()
                cluster.write_one("d-kept")
                leader = cluster.leader()
                both = sorted(cluster.nodes, key=lambda n: n is not leader)
                threads = [threading.Thread(target=remove, args=(cluster, n), kwargs={"leader": leader}) for n in both]
                for thread in threads:
                    thread.start()
                for thread in threads:
                    thread.join()
                self.assertTrue(any(has_it(n) for n in both))

    def test_M21_the_caller_goes_away_at_each_step(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            for seconds in (0.0, 0.002, 0.01, 0.05):
                leader = cluster.leader()
                target = next(n for n in cluster.nodes if n is not leader)
                connection = pc.http.client.HTTPConnection(leader.http, timeout=10)
                connection.request("POST", "/remove", "httpAddr=" + target.http, FORM)
                if seconds:
                    # Not a wait for a condition: the point in time is the variable.
                    threading.Event().wait(seconds * random.uniform(0.5, 1.5))
                connection.close()
                rest = [n for n in cluster.nodes if n is not target]
                pc.wait_for("the removal goes on", lambda: target.http not in members(leader))
                self.assertFalse(self.settle(cluster, target))
                cluster.add_meta(target, bind=rest[0].http)
                harness.wait_members(cluster.nodes, 3)
            cluster.check_whole()

    def test_M21_a_recorded_removal_is_finished_by_the_next_leader(self):
        """The target hangs, so that the leader waits for its answer; then the leader dies."""
        for target_comes_back in (True, False):
            with self.subTest(target_comes_back=target_comes_back), \
                    harness.Cluster(settings=harness.QUICK) as cluster:
                cluster.form()
                leader = cluster.leader()
                target, other = [n for n in cluster.nodes if n is not leader]
                target.pause()
                try:
                    caller = threading.Thread(target=self.ask_dying, args=(leader, target), daemon=True)
                    caller.start()
                    pc.wait_for("it is recorded", lambda: [r["step"] for r in other.state()["removals"]] == ["recorded"])
                    leader.kill()
                    leader.start()
                    if target_comes_back:
                        target.resume()
                    caller.join(30)
                    pc.wait_for("nothing is under way", lambda: all(
                        r["step"] == "finished" for r in other.state()["removals"]), 30)
                finally:
                    target.resume()
                self.assertEqual(self.settle(cluster, target), not target_comes_back)
                status, text, _ = remove(cluster, target, among=[leader, other])
                self.assertEqual(status, 500 if target_comes_back else 204, text)
                self.assertFalse(self.settle(cluster, target))

    @staticmethod
    def ask_dying(leader, target):
        try:
            ask(leader, "POST", "/remove", "httpAddr=" + target.http)
        except (OSError, pc.http.client.HTTPException):
            pass


class LoneSingleServer(unittest.TestCase):
    def test_a_single_server_that_is_taken_off_the_list_stays_off(self):
        with harness.Cluster(size=1) as cluster:
            node = cluster.nodes[0].start(args=("-single-server",), wait=False)
            delete_it = harness.wire.encode_command(harness.wire.command("DeleteMetaNode", ID=1))
            # At once: a second later it has noted that it was listed.
            pc.wait_for("it takes commands", lambda: node.execute(delete_it)[0] == 200, 20, interval=0.002)
            self.assertEqual(harness.state_of(node)["MetaNodes"], [])
            index = harness.state_of(node)["Index"]
            with self.assertRaises(TimeoutError):   # Nothing changes any more.
                pc.request(node.http, "GET", "/?index=%d" % index, timeout=4)

    def test_leave_resets_once(self):
        """It founds one new group, and stays in that."""
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.start(args=("-single-server",))
            before = pc.request(node.http, "GET", "/?index=0")[1]["Almanac-Group"]
            self.assertEqual(pc.request(node.http, "POST", "/leave")[0], 204)
            status, headers, _ = pc.request(node.http, "GET", "/?index=0")
            self.assertEqual(status, 200)
            self.assertNotEqual(headers["Almanac-Group"], before)
            with open(node.log, encoding="utf-8") as log:
                said = log.read()
            self.assertEqual((said.count("Bootstrapped a new cluster"), said.count("Left the cluster")), (2, 1))


class Target(unittest.TestCase):
    def test_M22_wipes_only_what_is_its_own(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            leader = cluster.leader()
            target = next(n for n in cluster.nodes if n is not leader)
            rest = [n for n in cluster.nodes if n is not target]
            # A member says no, whoever asks, and however.
            for node in cluster.nodes:
                for method in ("GET", "POST"):
                    status, text, _ = ask(node, method, "/remove-meta")
                    self.assertEqual((status, text), (409, "still a member of the cluster"))
            strange = [os.path.join(target.dir, "raft", "log", "keep.me"), os.path.join(target.dir, "theirs")]
            for path in strange:
                with open(path, "w", encoding="utf-8") as f:
                    f.write("not ours")
            outside = os.path.join(target.root, "outside")
            os.mkdir(outside)
            with open(os.path.join(outside, "log-00000000000000000001.seg"), "w", encoding="utf-8") as f:
                f.write("not ours")
            os.symlink(outside, os.path.join(target.dir, "raft", "link"))
            inode = os.stat(target.dir).st_ino
            old_id = raft_id(target, leader)
            # Whoever waits there for news is sent away, and so is whoever comes later.
            polls = []
            poll = threading.Thread(target=lambda: polls.append(ask(target, "GET", "/?index=%d" % target.state()["index"])))
            poll.start()
            status, text, _ = remove(cluster, target)
            self.assertEqual(status, 204, text)
            for method in ("GET", "POST", "GET"):
                status, text, _ = ask(target, method, "/remove-meta")
                self.assertEqual((status, text), (200, "OK"))
            poll.join(10)
            self.assertEqual([p[:2] for p in polls], [(500, "this server was removed from the cluster")])
            self.assertEqual(ask(target, "GET", "/?index=1")[:2], (500, "this server was removed from the cluster"))
            self.assertEqual(ask(target, "GET", "/?index=0")[:2], (500, "this server was removed from the cluster"))
            self.assertEqual(identity(target)["state"], "removed")
            self.assertEqual(identity(target)["raft_id"], old_id)
            self.assertEqual(os.stat(target.dir).st_ino, inode)
            self.assertEqual(stat.S_IMODE(os.stat(target.dir).st_mode), 0o700)
            left = raft_files(target)
            self.assertEqual([os.path.basename(p) for p in left], ["keep.me"])
            for path in strange + [os.path.join(outside, "log-00000000000000000001.seg")]:
                self.assertTrue(os.path.exists(path), path)
            self.assertEqual(ask(target, "GET", "/ping")[:2], (200, ""))
            target.stop()
            target.start()
            self.assertEqual(target.state()["state"], "removed")
            cluster.add_meta(target, bind=leader.http)
            harness.wait_members(cluster.nodes, 3)
            self.assertGreater(raft_id(target, leader), old_id)
            cluster.check_whole()

    def test_only_removals_under_way_are_counted(self):
        with harness.Cluster() as cluster:
            cluster.form()
            target = cluster.nodes[2]
            self.assertEqual(remove(cluster, target)[0], 204)
            leader = cluster.leader(among=cluster.nodes[:2])
            self.assertEqual([r["step"] for r in leader.state()["removals"]], ["finished"])
            self.assertIn("\nalmanac_removals 0\n", pc.request(leader.http, "GET", "/metrics")[2].decode())

    def test_M22_removed_and_added_again_at_once(self):
        """Nobody waits until the removed server has found out."""
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            leader = cluster.leader()
            target = next(n for n in cluster.nodes if n is not leader)
            for _ in range(5):
                old_id = raft_id(target, leader)
                status, text, _ = remove(cluster, target)
                self.assertEqual(status, 204, text)
                cluster.add_meta(target, bind=leader.http)
                self.assertGreater(raft_id(target, leader), old_id)
                harness.wait_members(cluster.nodes, 3)
            cluster.check_whole()

    def test_M22_a_lone_node_says_no(self):
        with harness.Cluster(1) as cluster:
            cluster.start_all()
            node = cluster.nodes[0]
            self.assertEqual(ask(node, "GET", "/remove-meta")[:2], (200, "OK"), "nothing to wipe")
            cluster.add_meta(node)
            self.assertEqual(ask(node, "POST", "/remove-meta")[:2], (409, "still a member of the cluster"))
            cluster.write_one("d-still-there")
            self.assertIn("d-still-there", harness.names_in(harness.state_of(node)))

    def test_M22_a_live_node_retires_by_itself_and_quietly(self):
        with harness.Cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            target = next(n for n in cluster.nodes if n is not leader)
            rest = [n for n in cluster.nodes if n is not target]
            term = harness.raft_term(leader)
            with harness.Writers(rest, 1) as writers:
                status, text, _ = remove(cluster, target)
                self.assertEqual(status, 204, text)
                wait_retired(target)
                writers.wait_progress()
            self.assertLess(writers.worst_gap(), 1.0)
            self.assertEqual(harness.raft_term(leader), term)
            self.assertLess(len(re.findall("refuse", target.tail(1 << 20))), 6, "it complains too often")
            cluster.check_whole(among=rest, acknowledged=writers.acknowledged())

    def test_M23_a_dead_node_is_removed_by_force_with_a_warning(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            leader = cluster.leader()
            target = next(n for n in cluster.nodes if n is not leader)
            rest = [n for n in cluster.nodes if n is not target]
            target.kill()
            status, text, _ = remove(cluster, target, among=rest)
            self.assertEqual(status, 409)
            self.assertIn("Meta node %s could not be connected" % target.http, text)
            self.assertEqual([r["step"] for r in leader.state()["removals"]], [])
            harness.wait_members(rest, 3)
            status, text, headers = remove(cluster, target, force=True, among=rest)
            self.assertEqual(status, 204, text)
            self.assertIn("does not answer", headers["Almanac-Warning"])
            harness.wait_members(rest, 2)
            # It comes back, finds out, and is as good as new. Whoever asks before that never hears that there is nothing.
            target.start()
            self.assertEqual(ask(target, "GET", "/?index=0")[:2], (500, "this server was removed from the cluster"))
            wait_retired(target)
            cluster.add_meta(target, bind=leader.http)
            harness.wait_members(cluster.nodes, 3)
            cluster.check_whole()

    def test_M21_no_quorum_no_removal(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            leader = cluster.leader()
            target, dead = [n for n in cluster.nodes if n is not leader]
            dead.kill()
            # Of three, one is down. Taking out another one would leave one of two.
            for force in (False, True):
                status, text, _ = remove(cluster, target, force=force, among=[leader, target])
                self.assertEqual(status, 409, text)
                self.assertIn("only 1 is up, which is not a majority", text)
                self.assertIn("influxd-meta recover", text)
            harness.wait_members([leader, target], 3)
            self.assertEqual(leader.state()["removals"], [])
            cluster.write_one("d-goes-on", among=[leader, target])
            dead.start()
            cluster.check_whole(acknowledged=["d-goes-on"])

    def test_M20_a_repeated_request_is_answered_once_more(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            leader = cluster.leader()
            target = next(n for n in cluster.nodes if n is not leader)
            rest = [n for n in cluster.nodes if n is not target]
            form = "httpAddr=%s&request=abc" % target.http
            for _ in range(3):
                self.assertEqual(ask(leader, "POST", "/remove", form)[:2], (204, ""))
            index = leader.state()["index"]
            self.assertEqual(ask(leader, "POST", "/remove", form)[:2], (204, ""))
            self.assertEqual(leader.state()["index"], index)
            status, text, _ = ask(leader, "POST", "/remove", "httpAddr=" + target.http)
            self.assertEqual((status, text), (500, "node not found: " + target.http))
            cluster.check_whole(among=rest)


if __name__ == "__main__":
    harness.main()
