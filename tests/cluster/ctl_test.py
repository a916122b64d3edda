#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the tool has beyond the original, with real servers: health, raft, -o json, -timeout. What the original has is
replayed by tests/conformance."""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import unittest

import harness
import process_cluster as pc


def ctl(cluster, node, *args):
    done = cluster.ctl(*args, bind=node.http)
    return done.returncode, done.stdout, done.stderr


def roles(output):
    """HTTP address -> [role, term, applied, lag], as `raft` prints them."""
    lines = output.splitlines()
    assert lines[:2] == ["Raft", "=========="], output
    return {row[1]: row[3:] for row in (line.split() for line in lines[3:])}


class NewCommands(unittest.TestCase):
    def test_frozen_voters_keep_nobody_from_seeing_that_the_quorum_is_lost(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            left, *frozen = cluster.form().nodes
            for node in frozen:
                node.pause()
            pc.wait_for("it knows no leader", lambda: not left.status()["leader"])
            began = time.monotonic()
            status, _, err = ctl(cluster, left, "show-shards")   # which looks as `show` does
            self.assertEqual(status, 1)
            self.assertIn("up: %s; down: " % left.http, err)
            self.assertLess(time.monotonic() - began, 40, "it waits 5 s for each")
            for node in frozen:
                node.resume()

    def test_health_and_raft_from_a_new_server_to_a_lost_quorum(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.admin = "%s:%d" % (pc.LOOPBACK, pc.free_port())
                node.start()
            first = cluster.nodes[0]
            status, out, err = ctl(cluster, first, "health")
            self.assertEqual((status, err), (1, "health: %s is not ready\n" % first.http))
            self.assertIn("degraded no-cluster: ", out)
            self.assertIn("influxd-ctl -bind <a member> add-meta " + first.http, out)
            self.assertIn("influxd-ctl -bind %s add-meta %s" % (first.http, first.http), out)
            for node in cluster.nodes:
                cluster.add_meta(node)
            for node in cluster.nodes:
                pc.wait_for("%s is well" % node.name, lambda n=node: ctl(cluster, n, "health") == (0, "ok: ready\n", ""))
            leader = cluster.leader()
            self.all_up(cluster, leader)
            dead = [n for n in cluster.nodes if n is not leader]
            for node in dead:
                node.kill()
            self.quorum_lost(cluster, leader, dead)

    def all_up(self, cluster, leader):
        for node in cluster.nodes:
            status, out, err = ctl(cluster, node, "raft")
            self.assertEqual((status, err), (0, ""))
            members = roles(out)
            self.assertEqual(sorted(members), sorted(n.http for n in cluster.nodes))
            for address, (role, term, applied, lag) in members.items():
                self.assertEqual(role, "leader" if address == leader.http else "follower")
                self.assertGreater(int(term), 0)
                self.assertGreater(int(applied), 0)
                self.assertGreaterEqual(int(lag), 0)
        status, out, _ = ctl(cluster, leader, "health", "-o", "json")
        self.assertEqual((status, json.loads(out)), (0, {"verdict": "ok", "ready": True, "reasons": []}))

    def quorum_lost(self, cluster, left, dead):
        pc.wait_for("it is not ready", lambda: ctl(cluster, left, "health")[0] == 1)
        pc.wait_for("the verdict is fail", lambda: ctl(cluster, left, "health", "-o", "json")[1].startswith('{"verdict":"fail"'))
        pc.wait_for("no leader is known", lambda: ctl(cluster, left, "raft")[0] == 1)
        status, out, err = ctl(cluster, left, "raft")
        self.assertEqual(err, "raft: %s has no leader\nto see why, run: influxd-ctl -bind %s health\n" % (left.http, left.http))
        shown = subprocess.run([os.path.join(harness.BIN, "influxd_ctl"), "-admin", left.admin, "show"],
                               capture_output=True, text=True, timeout=60)
        self.assertEqual((shown.returncode, shown.stdout), (1, ""), "it must not look like an empty cluster")
        self.assertIn("has no leader: a majority", shown.stderr)
        members = roles(out)
        self.assertEqual({n.http: members[n.http] for n in dead}, {n.http: ["down"] for n in dead})
        for command in (["add-meta", "-o", "json", dead[0].http],
                        ["remove-meta", "-o", "json", "-y", "-force", "-tcpAddr", dead[0].raft, dead[0].http]):
            error = json.loads(ctl(cluster, left, *command)[2])["error"]
            self.assertIn("has no leader: a majority of its voters must be up", error["next"], error)

    def test_leases_show_the_last_holder(self):
        with harness.Cluster(settings={"lease-duration": "2s"}) as cluster:
            cluster.form()
            header = ["Name", "Owner", "Token", "State", "Expires", "Address"]
            leader = cluster.leader()
            follower = next(n for n in cluster.nodes if n is not leader)
            self.assertEqual(ctl(cluster, follower, "leases"), (0, "Leases\n==========\n%s\n" % "  ".join(header), ""))
            status, headers, _ = pc.request(leader.http, "GET", "/lease?name=cq&nodeid=4")
            self.assertEqual(status, 200)
            status, out, _ = ctl(cluster, follower, "leases", "-o", "json")
            lease = json.loads(out)["leases"][0]
            self.assertEqual((status, lease["name"], lease["owner"], lease["token"]),
                             (0, "cq", 4, int(headers["Almanac-Fencing-Token"])))
            pc.wait_for("it runs out and stays on the list", lambda: [
                row.split()[:4] for row in ctl(cluster, follower, "leases")[1].splitlines()[3:]] == [
                ["cq", "4", str(lease["token"]), "expired"]])

    def test_another_leads(self):
        with harness.Cluster() as cluster:
            cluster.form()
            before = cluster.leader()
            target, third = [n for n in cluster.nodes if n is not before]
            self.assertEqual(ctl(cluster, third, "transfer-leader", target.http),
                             (0, "Meta node %s leads\n" % target.http, ""))
            pc.wait_for("the target leads", lambda: cluster.leader() is target)
            self.assertEqual(ctl(cluster, target, "transfer-leader", target.http)[0], 0, "it leads already")
            status, out, err = ctl(cluster, third, "transfer-leader", "127.0.0.1:1")
            self.assertEqual((status, out), (1, ""))
            self.assertTrue(err.startswith("transfer-leader: %s answered: 127.0.0.1:1 is not a voter of this cluster; its "
                                           "voters: " % target.http), err)
            self.assertTrue(err.endswith("\nto list the nodes, run: influxd-ctl -bind %s show\n" % target.http), err)
            third.kill()
            pc.wait_for("the dead one is refused", lambda: ctl(cluster, target, "transfer-leader", third.http) == (
                1, "", "transfer-leader: %s answered: %s does not respond to the leader; start it first\nto list the nodes, run: influxd-ctl "
                "-bind %s show\n" % (target.http, third.http, target.http)))
            self.assertEqual(ctl(cluster, target, "transfer-leader"), (0, "Meta node %s leads\n" % before.http, ""),
                             "the only other one that is up")

    def test_json_is_what_the_server_says(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0].start(args=("-single-server",))
            pc.wait_for("it is ready", lambda: ctl(cluster, node, "health")[0] == 0)
            status, out, _ = ctl(cluster, node, "show", "-o", "json")
            self.assertEqual((status, json.loads(out)["meta"][0]["addr"]), (0, node.http))
            self.assertEqual(ctl(cluster, node, "show-shards", "-o", "json"), (0, "null\n", ""))

    def test_json_of_changes_and_errors(self):
        with harness.Cluster(2) as cluster:
            first, second = (node.start() for node in cluster.nodes)
            for at, node in enumerate((first, second)):
                status, out, err = ctl(cluster, first, "add-meta", "-o", "json", node.http)
                self.assertEqual((status, err), (0, ""))
                answer = json.loads(out)
                self.assertEqual((answer["command"], answer["id"] > at, answer["addr"]), ("add-meta", True, node.http))
                self.assertEqual(answer["text"], "Added meta node %d at %s" % (answer["id"], node.http))
            pc.wait_for("both are in", lambda: ctl(cluster, second, "health")[0] == 0)
            members = json.loads(ctl(cluster, second, "raft", "-o", "json")[1])["members"]
            self.assertEqual({m["http"]: m["role"] for m in members}, {
                n.http: "leader" if n is cluster.leader() else "follower" for n in cluster.nodes})
            self.assertEqual(json.loads(ctl(cluster, second, "truncate-shards", "-delay", "5m", "-o", "json")[1]),
                             {"command": "truncate-shards", "text": "Truncated shards.", "delay": "5m0s"})
            status, out, err = ctl(cluster, second, "remove-data", "-o", "json", "127.0.0.1:1")
            self.assertEqual((status, out), (1, ""))
            error = json.loads(err)["error"]
            self.assertEqual((error["command"], error["cause"]), ("remove-data", "node not found: 127.0.0.1:1"))
            self.assertIn(error["node"], [first.http, second.http])
            self.assertEqual(error["next"], "to list the nodes, run: influxd-ctl -bind %s show" % error["node"])

    def test_a_server_that_says_nothing_is_given_up(self):
        with harness.Cluster(1) as cluster, socket.create_server((pc.LOOPBACK, 0)) as silent:
            start = time.monotonic()
            done = cluster.ctl("-timeout", "200ms", "show", bind="%s:%d" % silent.getsockname()[:2])
            self.assertEqual(done.returncode, 1)
            self.assertIn("show: operation exited with error: Get ", done.stderr)
            self.assertLess(time.monotonic() - start, 20)


class Watched:
    """influxd-ctl watch as a process; what it has printed so far is in its file."""

    def __init__(self, cluster, node, *flags, timeout="30s"):
        self.path = os.path.join(cluster.root, "watched")
        with open(self.path, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(
                [os.path.join(harness.BIN, "influxd-ctl"), "-bind", node.http, "-timeout", timeout, "watch", *flags],
                stdout=out, stderr=subprocess.PIPE, text=True)

    def lines(self):
        with open(self.path, encoding="utf-8") as f:
            return f.read().splitlines()

    def wait_for(self, text, seconds=60):
        pc.wait_for("watch says: " + text, lambda: any(text in line for line in self.lines()), seconds)

    def end(self, how=signal.SIGINT):
        self.process.send_signal(how)
        return self.process.wait(20), self.process.communicate()[1]


class Watch(unittest.TestCase):
    def test_every_change_once_and_in_order_although_servers_die(self):
        with harness.Cluster() as cluster:
            cluster.form()
            server = cluster.leader()
            watched = Watched(cluster, server, "-o", "json")
            watched.wait_for('"change":"watched"')
            names = ["d-%d" % i for i in range(6)] + ["u-1"]
            for at, name in enumerate(names):
                if at == 3:
                    server.kill()
                cluster.write_one(name)
                watched.wait_for('"name":"%s"' % name)
            server.start()
            cluster.check_whole(acknowledged=names)
            self.assertEqual(watched.end(), (0, ""))
            told = [json.loads(line) for line in watched.lines()]
            self.assertEqual([t["name"] for t in told if t["change"] == "added" and t["kind"] in ("database", "user")], names)
            indexes = [t["index"] for t in told]
            self.assertEqual(indexes, sorted(indexes), "never an older one")
            self.assertNotIn("hash", "".join(watched.lines()).lower())

    def test_text_and_a_server_that_freezes(self):
        with harness.Cluster() as cluster:
            cluster.form()
            server = cluster.nodes[0]
            watched = Watched(cluster, server, timeout="1s")
            watched.wait_for(" metadata %s watched" % server.http)
            server.pause()
            try:
                cluster.write_one("d\n1", among=cluster.nodes[1:])
                watched.wait_for(" database d\\u000a1 added")
            finally:
                server.resume()
            self.assertEqual(watched.end(signal.SIGTERM)[0], 0)

    def test_where_nothing_changes_all_is_well(self):
        with harness.Cluster(1) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            watched = Watched(cluster, node, timeout="100ms")
            before = harness.pings(node)
            pc.wait_for("polls have ended in silence", lambda: harness.pings(node) > before + 5, 30)
            self.assertEqual(watched.end(), (0, ""))

    def test_nobody_there_at_first_is_an_error(self):
        with harness.Cluster(1) as cluster:
            status, out, err = ctl(cluster, cluster.nodes[0], "watch")
            self.assertEqual((status, out), (1, ""))
            self.assertTrue(err.endswith("\nuse a meta node that is running: influxd-ctl -bind <host:8091> watch\n"), err)


class Terminal(unittest.TestCase):
    def test_obeys_nothing_that_the_tool_was_told(self):
        done = subprocess.run([os.path.join(harness.BIN, "influxd-ctl"), "\x1b[2J"], capture_output=True, text=True, timeout=20)
        self.assertEqual((done.returncode, done.stderr.splitlines()[0]), (1, 'unknown command "\\u001b[2J"'))


class Documents(unittest.TestCase):
    """What the shell offers, and what man makes of the page."""

    def tool(self, command, program="influxd-ctl"):
        return os.path.join(harness.BIN, program) + " " + command

    def offered(self, *words):
        script = 'source <(%s); COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _influxd_ctl; echo "${COMPREPLY[@]}"'
        done = subprocess.run(["bash", "-c", script % self.tool("completion"), "bash", "influxd-ctl", *words],
                              capture_output=True, text=True, timeout=20)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.split()

    @unittest.skipIf(shutil.which("bash") is None, "no bash")
    def test_completion(self):
        self.assertEqual(self.offered("remove-"), ["remove-data", "remove-meta", "remove-shard"])
        self.assertEqual(self.offered("-bind", "meta1", ":", "8091", "show-s"), ["show-shards"])
        self.assertEqual(self.offered("-auth-type", ""), ["none", "basic", "jwt"])
        self.assertEqual(self.offered("-auth-type", "basic", "show-shards", "-"),
                         ["-v", "-m", "-db", "-rp", "-node", "-o"])
        self.assertEqual(self.offered("show", "-o", "j"), ["json"])
        self.assertEqual(self.offered("-user", ""), [])
        self.assertEqual(self.offered("add-data", "-w"), ["-wait"])
        self.assertEqual(self.offered("check-config", harness.ROOT + "/LICEN"), [harness.ROOT + "/LICENSE"])

    @unittest.skipIf(shutil.which("groff") is None, "no groff")
    def test_manual(self):
        for program, word in (("influxd-ctl", "transfer-leader"), ("influxd-meta", "single-server")):
            done = subprocess.run("%s | groff -man -ww -Tascii -P-c" % self.tool("manual", program), shell=True,
                                  capture_output=True, text=True, timeout=20)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn(word, re.sub(".\b", "", done.stdout))


if __name__ == "__main__":
    harness.main()
