#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl during elections, without a quorum, beside a second cluster, and without a password."""
import concurrent.futures
import json
import os
import shutil
import signal
import socket
import termios
import unittest

import harness
import access_kit as kit
import process_cluster as pc
import tool_kit
import wire


def listing(nodes):
    return ",".join(node.http for node in nodes)


class Elections(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster(3)).form()
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(32))
        self.leader = self.cluster.leader()
        self.followers = [node for node in self.cluster.nodes if node is not self.leader]

    def test_commands_succeed_after_the_leader_has_died(self):
        lines = ["show", "show-shards", "leases", "raft", "health", "events", "usage", "jobs", "user list",
                 "truncate-shards", "role create one", f"add-meta {self.followers[0].http}",
                 f"backup -strategy only-meta {self.cluster.root}/backup"]
        self.leader.kill()
        runs = [self.pool.submit(self.cluster.ctl, *line.split(), bind=listing(self.cluster.nodes)) for line in lines]
        runs.append(self.pool.submit(self.cluster.ctl, "role", "create", "two", bind=self.followers[1].http))
        self.assertEqual([run.result().stderr for run in runs if run.result().returncode != 0], [])

    def test_commands_leave_a_frozen_leader(self) -> None:
        """Each would wait for an hour otherwise."""
        self.leader.pause()
        self.addCleanup(self.leader.resume)
        backup = f"backup -strategy only-meta {self.cluster.root}/backup"
        runs = {line: self.pool.submit(tool_kit.run, "-bind", self.followers[0].http, "-timeout", "1h", *line.split())
                for line in ("jobs", "leases", backup, "role create one")}
        change = runs.pop("role create one").result()
        self.assertEqual([run.result().stderr for run in runs.values() if run.result().returncode != 0], [])
        # A tool that started late has met the new leader.
        if change.returncode != 0:
            self.assertRegex(change.stderr, f"{self.leader.http} has stopped responding.*\n.*may have been applied")

    def test_show_lists_the_members_during_transfers(self):
        transfers = self.pool.submit(lambda: [self.cluster.ctl("transfer-leader").returncode for _ in range(40)])

        def show(node):
            while not transfers.done():
                done = self.cluster.ctl("show", bind=node.http)
                self.assertEqual((done.returncode, done.stdout.count(pc.LOOPBACK)), (0, 3), done.stderr)
        list(self.pool.map(show, self.cluster.nodes))
        self.assertEqual(set(transfers.result()), {0})

    def test_a_change_outlasts_a_transfer_that_does_not_finish(self):
        frozen = self.followers[0]
        frozen.pause()
        self.addCleanup(frozen.resume)
        transfer = self.pool.submit(self.cluster.ctl, "transfer-leader", frozen.http, bind=self.leader.http)
        while not transfer.done():
            done = self.cluster.ctl("truncate-shards", bind=self.leader.http)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(transfer.result().returncode, 1)

    def test_without_a_quorum_no_command_waits_for_its_timeout(self):
        self.leader.kill()
        self.followers[0].kill()
        for line in ("leases", "show", "truncate-shards", "role create one",
                     f"remove-meta -y {self.followers[1].http}"):
            done = self.cluster.ctl("-timeout", "1h", *line.split(), bind=listing(self.cluster.nodes))
            self.assertEqual(done.returncode, 1, line)
            self.assertIn("no leader", done.stderr)


class Repeats(unittest.TestCase):
    def test_a_change_is_repeated_only_if_it_did_not_happen(self):
        script = []

        class Member(harness.Answering):
            def do_GET(self):
                self.answer(200, b'{"state":"member","leader":"itself"}')

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                if reply := script.pop(0):
                    self.answer(*reply)

        with harness.serving(Member) as first, harness.serving(Member) as second:
            for reply, is_repeated in (((503, b'{"error":"no leader"}'), True), (None, False),
                                       ((503, b'{"error":"outcome unknown: leadership was lost"}'), False)):
                script[:] = [reply, (204,)]
                done = tool_kit.run("-bind", f"{first},{second}", "truncate-shards")
                self.assertEqual((done.returncode, script), (0, []) if is_repeated else (1, [(204,)]), done.stderr)
                self.assertEqual("may have been applied" in done.stderr, not is_repeated)

    def test_health_waits_out_an_election_only_for_several_servers(self) -> None:
        """The headers name a leader, as they do if the election ends while the server checks its peers."""
        script: list[str] = []

        class Member(harness.Answering):
            def end_headers(self) -> None:
                self.send_header("Almanac-Group", "1")
                self.send_header("Almanac-Members", f"{first},{second}")
                super().end_headers()

            def do_GET(self) -> None:
                body = {"state": "member", "leader": first}
                if self.path == "/health":
                    code = script.pop(0)
                    body = {"verdict": "fail" if code in ("no-leader", "disk-full") else "degraded",
                            "ready": code == "peer-down", "reasons": [{"code": code}]}
                self.answer(503 if body.get("verdict") == "fail" else 200, json.dumps(body).encode())

        with harness.serving(Member) as first, harness.serving(Member) as second:
            for code in ("no-leader", "leader-starting", "leader-unnamed", "catching-up", "disk-full"):
                for bind in (first, f"{first},{second}"):
                    with self.subTest(code=code, bind=bind):
                        script[:] = [code, code, code, "peer-down"]
                        done = tool_kit.run("-bind", bind, "health")
                        waits = bind != first and code != "disk-full"
                        self.assertEqual((done.returncode, len(script)), (0, 0) if waits else (1, 3), done.stderr)
                        self.assertIn("peer-down" if waits else code, done.stdout)


class TwoClusters(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(kit.formed(harness.Cluster(3, kit.SETTINGS)))
        self.first, *self.rest = self.cluster.nodes
        self.all = listing(self.cluster.nodes)
        self.must("remove-meta", "-y", self.first.http)
        self.first.stop()
        shutil.rmtree(self.first.dir)
        self.first.start()

    def must(self, *words, bind=None):
        done = self.cluster.ctl(*words, bind=bind or self.all)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_two_leaders_stop_every_command(self):
        self.must("add-meta", self.first.http, bind=self.first.http)
        groups = [pc.request(node.http, "GET", "/ping")[1]["Almanac-Group"] for node in (self.first, self.rest[0])]
        backup = os.path.join(self.cluster.root, "backup")
        for bind in (self.all, listing(reversed(self.cluster.nodes))):
            for caller in (["-secret", kit.INTERNAL], ["-user", "root", "-pwd", kit.PASSWORD]):
                for words in (["status"], ["backup", backup], ["role", "create", "lost"], ["usage"]):
                    done = tool_kit.run("-bind", bind, *caller, *words)
                    self.assertEqual(done.returncode, 3 if words == ["status"] else 1, words)
                    for group in groups:
                        self.assertIn(group, done.stdout + done.stderr)
        self.assertFalse(os.path.exists(backup))
        for node in self.cluster.nodes:
            self.assertNotIn("lost", self.must("role", "list", bind=node.http))
        self.first.pause()
        self.assertNotIn(self.first.http, self.must("show"))
        self.first.resume()
        # The remedy of docs/tool.md.
        self.must("remove-meta", "-y", self.first.http, bind=self.first.http)
        self.must("add-meta", self.first.http)
        harness.wait_members(self.cluster.nodes, 3)

    def test_another_cluster_without_a_leader_gets_a_warning(self):
        self.must("add-meta", self.first.http, bind=self.first.http)
        self.rest[0].kill()
        pc.wait_for("the leader is lost", lambda: not self.rest[1].status()["leader"])
        done = self.cluster.ctl("show", bind=self.all)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(f"{self.rest[1].http} belongs to another one, which has no leader", done.stderr)

    def test_an_empty_cluster_beside_one_without_a_leader_is_not_ok_and_gets_no_backup(self) -> None:
        self.must("add-meta", self.first.http, bind=self.first.http)
        self.rest[0].kill()
        pc.wait_for("the leader is lost", lambda: not self.rest[1].status()["leader"])
        backup = os.path.join(self.cluster.root, "backup")
        for bind in (self.all, listing(reversed(self.cluster.nodes))):
            for words, status in ((["status"], 3), (["backup", backup], 1)):
                done = self.cluster.ctl(*words, bind=bind)
                self.assertEqual(done.returncode, status, done.stdout)
                self.assertIn(f"has no data node, and that of {self.rest[1].http} has no leader",
                              " ".join((done.stdout + done.stderr).split()))
        self.assertFalse(os.path.exists(backup))
        data_node = wire.command("CreateDataNode", HTTPAddr="127.0.0.1:1", TCPAddr="127.0.0.1:2")
        self.first.execute(wire.encode_command(data_node))
        self.assertNotEqual(self.cluster.ctl("status", bind=self.all).returncode, 3)
        self.must("backup", "-strategy", "only-meta", backup)

    def test_an_empty_cluster_beside_one_that_is_down_is_not_ok_and_gets_no_backup(self):
        self.must("add-meta", self.first.http, bind=self.first.http)
        for server in self.rest:
            server.kill()
        for bind in (self.all, listing(reversed(self.cluster.nodes))):
            for words, status in ((["status"], 3), (["backup", os.path.join(self.cluster.root, "backup")], 1)):
                self.assertEqual(self.cluster.ctl(*words, bind=bind).returncode, status)
        self.assertEqual(self.cluster.ctl("show", bind=self.all).returncode, 0)

    def test_silent_strangers_get_only_one_anonymous_ping(self) -> None:
        silent = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(25)]
        addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in silent]
        # Waits of 3 s in a row would outlast the minute that a command may take here.
        done = tool_kit.run("-bind", ",".join([self.rest[0].http, *addresses]), "-secret", kit.INTERNAL, "show")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        for listener in silent:
            listener.setblocking(False)
            request = self.enterContext(listener.accept()[0]).recv(4096)
            self.assertNotIn(b"Authorization", request)
            self.assertRaises(BlockingIOError, listener.accept)

    def test_add_meta_founds_nothing_beside_a_member(self):
        self.rest[0].kill()
        pc.wait_for("the leader is lost", lambda: not self.rest[1].status()["leader"])
        self.assertEqual(self.cluster.ctl("add-meta", self.first.http, bind=self.all).returncode, 1)
        self.assertEqual(self.first.state()["state"], "new")
        self.rest[0].start()
        self.must("add-meta", self.first.http)
        harness.wait_members(self.cluster.nodes, 3)


class MissingPassword(unittest.TestCase):
    def test_a_terminal_is_asked_and_a_script_is_told(self):
        with kit.formed(harness.Cluster(2, kit.SETTINGS)) as cluster:
            for bind in (cluster.nodes[1].http, listing(cluster.nodes)):
                words = ["leases", "-bind", bind, "-auth-type", "basic", "-user", "root"]
                done = tool_kit.run(*words)
                self.assertEqual(done.returncode, 1)
                self.assertRegex(done.stderr, "no password was given for user root\n.*-pwd-file")
                for typed, expected, status in ((kit.PASSWORD, "Leases", 0), ("mistyped", "authorization failed\r", 1)):
                    with tool_kit.Terminal([os.path.join(harness.BIN, "influxd-ctl"), *words], {}) as terminal:
                        terminal.expect("Password for root: ")
                        terminal.send(typed + "\n")
                        self.assertNotIn(typed, terminal.expect(expected))
                        self.assertEqual(terminal.process.wait(30), status)
                        self.assertTrue(termios.tcgetattr(terminal.theirs)[3] & termios.ECHO)

    def test_a_signal_at_a_prompt_restores_the_echo(self) -> None:
        with kit.formed(harness.Cluster(1, kit.SETTINGS)) as cluster:
            tool = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", cluster.nodes[0].http]
            for words, prompt in ((["-user", "root", "leases"], "Password for root: "),
                                  (["-user", "root", "watch"], "Password for root: "),
                                  (["-secret", kit.INTERNAL, "user", "passwd", "root"], "New password: ")):
                for number in (signal.SIGINT, signal.SIGTERM):
                    with tool_kit.Terminal([*tool, *words], {}) as terminal:
                        terminal.expect(prompt)
                        self.assertFalse(termios.tcgetattr(terminal.theirs)[3] & termios.ECHO)
                        terminal.process.send_signal(number)
                        terminal.process.wait(30)
                        self.assertTrue(termios.tcgetattr(terminal.theirs)[3] & termios.ECHO, words)


if __name__ == "__main__":
    harness.main()
