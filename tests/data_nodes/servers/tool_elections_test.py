# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Scripts run influxd-ctl while leaders are killed, frozen and replaced, with TLS and users.

No command gives a false answer, and only a change may fail, if it says that its outcome is unknown.
ALMANAC_ELECTIONS sets the number of kills, freezes and transfers for each cluster size; the default is 100.
"""
import collections
import concurrent.futures
import functools
import itertools
import json
import os
import random
import shutil
import ssl
import subprocess
import threading
import time
import unittest
from unittest import mock

import scenario
from certificate_kit import self_signed
from scenario import data_node, pc

import access_kit

ELECTIONS = int(os.environ.get("ALMANAC_ELECTIONS") or 100)
AS_USER = ["-user", "root", "-pwd", access_kit.PASSWORD]
AS_CLUSTER = ["-secret", access_kit.INTERNAL]


class Elections(unittest.TestCase):
    def form(self, size):
        self.cluster = cluster = scenario.Cluster(size)
        certificate, key = self_signed(cluster.root)
        for server in cluster.nodes:
            server.settings = {**access_kit.SETTINGS, "https-enabled": True, "https-certificate": certificate,
                               "https-private-key": key, "https-ca-certificate": certificate}
        self.tls = ["-bind-tls", "-ca-file", certificate]
        self.enterContext(mock.patch.object(pc, "TLS_CONTEXT", ssl.create_default_context(cafile=certificate)))
        self.enterContext(mock.patch.object(pc, "CTL_FLAGS", self.tls))
        self.enterContext(access_kit.formed(cluster))
        cluster.join_data(2, data_node.Settings(meta_secret=access_kit.INTERNAL, meta_tls=True))
        self.shards = {}
        for database, copies in (("db", 2), ("single", 1)):
            cluster.create_database(database, copies)
            lines = [f"m,s={series} v=1 {scenario.START + day * scenario.DAY}"
                     for series in range(16) for day in range(2)]
            cluster.data[0].write(database, lines, consistency="all")
            self.shards[database] = sorted(cluster.shards(database))
        self.node = cluster.node_id(cluster.data[0])
        self.ending = threading.Event()
        self.outcomes = []
        self.running = set()

    def run_tool(self, line, caller=AS_USER):
        servers = random.sample([server.http for server in self.cluster.nodes], len(self.cluster.nodes))
        # A new leader resumes a comparison only after its grace, so a backup of replicas can last the whole run.
        seconds = pc.patiently(60 + (5 * ELECTIONS if line.startswith("backup") else 0))
        run = object()
        if not line.startswith("backup -db db"):
            self.running.add(run)
        try:
            return subprocess.run([os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", ",".join(servers),
                                   *self.tls, *caller, *line.split()], capture_output=True, text=True, timeout=seconds,
                                  check=False, env={}, stdin=subprocess.DEVNULL)
        finally:
            self.running.discard(run)

    def read(self, line, caller=AS_USER, statuses=(0,)):
        done = self.run_tool(line, caller)
        self.assertIn(done.returncode, statuses, f"{line}: {done.stdout}{done.stderr}")
        self.outcomes.append("read")
        return done.stdout

    def change(self, line):
        """Returns whether the outcome is known."""
        done = self.run_tool(line)
        if done.returncode != 0:
            self.assertIn("may have been applied", done.stderr, line)
            print(done.stderr.splitlines()[0])
        self.outcomes.append("changed" if done.returncode == 0 else "unknown")
        return done.returncode == 0

    def check_reads(self, _):
        cluster = self.cluster
        shown = json.loads(self.read("show -o json"))
        self.assertEqual((len(shown["meta"]), len(shown["data"])), (len(cluster.nodes), 2))
        shards = json.loads(self.read("show-shards -db db -o json"))
        self.assertEqual(sorted(int(each["id"]) for each in shards), self.shards["db"])
        status = json.loads(self.read("status -o json", statuses=(0, 1)))
        self.assertEqual(len(status["servers"]), len(cluster.nodes))
        self.assertEqual([node["state"] for node in status["data_nodes"]], ["up", "up"])
        for line, expected in (("user list", "root"), ("events -action database", "database.create"), ("usage", "db"),
                               ("placement", "db"), ("leases", "Leases"), ("raft", cluster.nodes[-1].raft),
                               ("jobs -o json", '"jobs"'), ("show -v", cluster.data[1].tcp),
                               (f"add-data -dry-run {cluster.data[0].tcp}", "No problems")):
            self.assertIn(expected, self.read(line), line)

    def check_changes(self, number):
        # A repeated creation or deletion would fail, because the role exists or is gone.
        role = f"role-{number}-x"
        if self.change(f"role create {role}"):
            self.assertIn(role, self.read("role list"))
            if self.change(f"role delete {role}"):
                self.assertNotIn(role, self.read("role list"))
        self.change("truncate-shards")
        self.change(f"add-data {self.cluster.data[0].tcp}")
        self.change(f"node-labels set -nodeid {self.node} -labels {{\"round\":\"{number}\"}}")

    def check_backup(self, database, _):
        folder = os.path.join(self.cluster.root, "backup-" + database)
        report = self.read(f"backup -db {database} {folder}", AS_CLUSTER)
        for shard in self.shards[database]:
            self.assertRegex(report, rf"shard {shard}\b")
        shutil.rmtree(folder)

    def check_membership(self, _):
        spare = self.spare.http
        while not self.change(f"add-meta {spare}"):
            pass
        self.assertEqual(self.spare.state()["state"], "member")
        # After an unknown outcome the removal may still finish, so its repetition may find nothing to remove.
        if not self.change(f"remove-meta -y {spare}"):
            pc.wait_for("the removal ends", lambda: self.run_tool(f"remove-meta -y {spare}").returncode == 0
                        or self.spare.state()["state"] != "member", 60, 0.5)
        self.assertNotEqual(self.spare.state()["state"], "member")

    def repeat(self, check):
        try:
            for number in itertools.count():
                if self.ending.is_set():
                    return
                check(number)
        finally:
            self.ending.set()

    def await_commands(self):
        count = len(self.outcomes)
        pc.wait_for("commands end", lambda: self.ending.is_set() or len(self.outcomes) >= count + 3, 60)
        time.sleep(random.uniform(0, 0.1))   # The next strike meets a command at a random step.

    def strike(self, number):
        if number == ELECTIONS:
            return self.ending.set()
        self.await_commands()
        leader = self.cluster.leader(seconds=60)
        followers = [server for server in self.cluster.nodes if server is not leader]
        if number % 2:
            return self.change(f"transfer-leader {random.choice(followers).http}")
        if number % 10 == 4:
            return self.freeze(leader)
        victims = [leader, *random.sample(followers, random.randrange(len(self.cluster.nodes) // 2))]
        for server in victims:
            server.kill()
        self.await_commands()
        for server in victims:
            server.start()
            pc.wait_for("it is ready", lambda server=server: server.get_json("/ready"), 30, 0.1)

    def freeze(self, leader: pc.Node) -> None:
        """The commands under way must end while the leader is frozen. Only a backup of replicas may take longer."""
        leader.pause()
        try:
            under_way = set(self.running)
            pc.wait_for("the commands leave the frozen leader", lambda: not under_way & self.running, 30)
        finally:
            leader.resume()

    def run_commands(self, size):
        self.form(size)
        self.run_scripts(self.check_reads, self.check_changes,
                         *(functools.partial(self.check_backup, database) for database in self.shards))

    def run_scripts(self, *checks):
        with concurrent.futures.ThreadPoolExecutor(len(checks) + 1) as pool:
            list(pool.map(self.repeat, (*checks, self.strike)))
        counts = collections.Counter(self.outcomes)
        print(f"{len(self.cluster.nodes)} servers, {ELECTIONS} kills, freezes and transfers: {dict(counts)}")
        self.assertGreater(counts["changed"], counts["unknown"])
        self.cluster.check_whole()

    def test_three_servers(self):
        self.run_commands(3)

    def test_five_servers(self):
        self.run_commands(5)

    def test_a_fourth_server_joins_and_leaves(self):
        self.form(3)
        self.spare = pc.Node(self.cluster.bin_dir, self.cluster.root, "spare", settings=self.cluster.nodes[0].settings)
        self.spare.headers = access_kit.bearer()
        self.addCleanup(self.spare.kill)
        self.spare.start()
        self.run_scripts(self.check_membership, self.check_changes)


if __name__ == "__main__":
    scenario.main()
