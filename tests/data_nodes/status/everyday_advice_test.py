# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The advice for everyday mistakes and faults is right, and its commands run as printed."""
import json
import os
import re
import unittest
from pathlib import Path

import backup_kit
import ending_kit
import job_kit
import operator_kit as kit
import scenario
import tool_kit
from certificate_kit import self_signed
from job_kit import DATABASE
from scenario import data_node, pc


class WithDataNodes(job_kit.JobCase):
    def test_heal_is_offered_only_when_a_node_can_take_the_replicas(self):
        for copies in (2, 3):
            with self.subTest(copies=copies):
                nodes = self.begin(copies, {"move-grace": "500ms"})
                operator = ending_kit.Operator(self.cluster)
                self.cluster.let_the_leader_see()
                nodes[-1].kill()
                (cause,) = operator.sees("data-node-down", "shards-under-replicated")["causes"]
                self.assertRegex(cause["advice"], "start .* first add a data node")
                self.assertNotIn("influxd-ctl heal", json.dumps(operator.status()))
                for command in ending_kit.commands_in(operator.screen().partition("LAST RESORT")[0]):
                    operator.paste(command)

                spare = self.add()
                (heal,) = pc.wait_for("status offers a heal", lambda operator=operator: [
                    each for each in ending_kit.commands_in(operator.screen()) if " heal " in each], 30, 0.3)
                operator.paste(heal)
                pc.wait_for("the replica is restored", lambda spare=spare: spare in self.owners(), 60, 0.3)

    def test_min_replicas_shows_its_job_and_asks_only_a_person(self):
        self.begin(2)
        spare = self.add()
        self.cluster.let_the_leader_see()
        shown = self.cluster.must("min-replicas", "3", "-dry-run")
        self.assertRegex(shown, r"Plan: 1 shard, [\d.]+ \w?i?B\n")
        self.assertRegex(shown, rf"(?s)Free now.*{spare.tcp} +up +0 -> 1 +0 B -> [\d.]+ \w+ +[\d.]+ \wiB")
        plan = self.cluster.answer("min-replicas", "3", "-dry-run")["plan"]
        self.assertEqual([(move["shard"], move["dest"]) for move in plan["moves"]], [(1, spare.tcp)])
        self.assertNotIn("Plan", self.cluster.must("min-replicas", "1", "-dry-run"))

        words = [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, "min-replicas"]
        for answer, outcome, minimum in (("n", "nothing was changed", 2), ("y", "replicas is 3", 3)):
            with tool_kit.Terminal([*words, "3"]) as terminal:
                self.assertIn("Plan: 1 shard", terminal.expect("copy 1 shard [y/N]: "))
                terminal.send(answer + "\n")
                terminal.expect(outcome)
            self.assertEqual(self.cluster.answer("min-replicas")["min-replicas"], minimum)
        pc.wait_for("the shard has three replicas", lambda: len(self.owners()) == 3, 60, 0.3)
        self.add()
        self.assertNotIn("[y/N]", self.cluster.must("min-replicas", "4"))

    def test_remove_data_warns_below_the_minimum(self):
        nodes = self.begin(2, {"move-grace": "500ms"})
        spare = self.add()
        warning = f"the removal leaves 1 data node, fewer than the minimum of replicas of database {DATABASE}"
        done = self.cluster.ctl("remove-data", spare.tcp)
        self.assertEqual((done.returncode, "minimum" in done.stderr), (0, False), done.stderr)
        self.assertIn("Would warn that " + warning, self.cluster.must("remove-data", "-dry-run", nodes[1].tcp))
        done = self.cluster.ctl("remove-data", nodes[1].tcp)
        self.assertEqual((done.returncode, warning in done.stderr), (0, True), done.stderr)
        added = self.add()
        pc.wait_for("the leader restores the replicas", lambda: self.owners() == {nodes[0], added}, 60, 0.3)

    def test_the_restore_of_a_dropped_database_ends_with_the_missing_grants(self):
        (node,) = self.begin()
        node.query("CREATE USER ann WITH PASSWORD 'secret'")
        node.query(f"GRANT READ ON {DATABASE} TO ann")
        grants = node.query("SHOW GRANTS FOR ann")
        directory = backup_kit.back_up(self.cluster).directory
        node.query(f"DROP DATABASE {DATABASE}")
        result = self.cluster.must("restore", "-y", "-db", DATABASE, directory).partition("Restored 1 database")[2]
        self.assertIn("Without -grants", result)
        self.assertNotEqual(node.query("SHOW GRANTS FOR ann"), grants)
        (command,) = ending_kit.commands_in(result)
        ending_kit.Operator(self.cluster).paste(command)
        self.assertEqual(node.query("SHOW GRANTS FOR ann"), grants)

    def test_a_gateway_warns_of_a_limit_of_buckets(self):
        self.begin()
        self.cluster.join_data(1, data_node.Settings(extra={"coordinator": {"max-select-buckets": 1000000}}))
        logs = [gateway.tail(100000) for gateway in self.cluster.gateways]
        self.assertEqual(["max-select-buckets" in log for log in logs], [False, True])


class WithServersAlone(unittest.TestCase):
    def test_a_forced_removal_without_a_majority_names_recover(self):
        with kit.Cluster(2) as cluster:
            survivor, dead = cluster.form().nodes
            dead.kill()
            pc.wait_for("no leader", lambda: not survivor.get_json("/status")["leader"], 30, 0.1)
            done = cluster.ctl("remove-meta", "-y", "-force", "-tcpAddr", dead.raft, dead.http)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, f"down: {dead.http}; start .* lost permanently, use `influxd-meta recover`")

    def test_a_removal_through_the_admin_service_explains_tls(self):
        cluster = self.enterContext(kit.Cluster(1))
        (server,) = cluster.nodes
        certificate, key = self_signed(cluster.root)
        server.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
        server.settings = {**server.settings, "https-enabled": True, "https-certificate": certificate,
                           "https-private-key": key}
        server.start(wait=False)

        def run(*words):
            return tool_kit.run(*words, "remove-meta", server.http, program="influxd_ctl")
        pc.wait_for("the admin service listens", lambda: "HTTPS" in run("-admin", server.admin).stderr)
        advice = run("-admin", server.admin).stderr
        self.assertNotIn("start influxd-meta", advice)
        (command,) = re.findall(r"use HTTPS: (.*)", advice)
        self.assertEqual(command, f"influxd_ctl -bind-tls -admin {server.admin} remove-meta {server.http}")
        self.assertIn("-ca-file <path>", ending_kit.Operator(cluster).paste(command, status=1))

    def test_an_empty_file_is_named(self):
        with kit.Cluster(1) as cluster:
            (server,) = cluster.nodes
            server.settings = {"auth-enabled": True, "internal-shared-secret": "the internal secret"}
            server.start(wait=False)
            file = Path(cluster.root, "secret")
            file.write_text("\n")
            pc.wait_for("the server responds", lambda: pc.request(server.http, "GET", "/ping")[0] != 503)
            done = cluster.ctl("-secret-file", str(file), "add-meta", server.http)
            self.assertIn(f"-secret-file {file} is empty; write the internal-shared-secret", done.stderr)
            self.assertNotIn("is wrong", done.stderr)
            file.write_text("the internal secret\n")
            cluster.must("-secret-file", str(file), "add-meta", server.http)
            done = tool_kit.run("-bind", server.http, "-secret-file", file, "user", "create", "root", "-as-admin",
                                env={"INFLUXD_CTL_NEW_PWD": "root"})
            self.assertEqual(done.returncode, 0, done.stderr)
            file.write_text("")
            done = cluster.ctl("-user", "root", "-pwd-file", str(file), "show")
            self.assertIn(f"-pwd-file {file} is empty; write the user's password", done.stderr)


if __name__ == "__main__":
    scenario.main()
