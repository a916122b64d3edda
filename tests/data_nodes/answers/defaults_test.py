# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""With default settings, a single node's statements give databases that survive a disk and answer right."""
import os
import subprocess
import tempfile
from pathlib import Path

import answers_kit
import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import DAY, START, pc
from status_kit import codes, note, wait_status

PROVISIONING = (f"CREATE DATABASE {DATABASE} WITH DURATION 0s SHARD DURATION 1d NAME rp",
                "CREATE DATABASE pasted WITH DURATION 90d REPLICATION 1",
                "CREATE DATABASE plain",
                "CREATE RETENTION POLICY year ON plain DURATION 52w REPLICATION 1")


class Case(job_kit.JobCase):
    def begin_default(self, nodes, keys=None):
        self.cluster = self.enterContext(kit.Cluster(1, keys))
        self.cluster.form()
        self.settings = kit.QUICK
        self.addCleanup(self.print_jobs)
        return [self.add() for _ in range(nodes)]

    def provision(self, database):
        """Asks for one replica, as a single node's statements do, and makes no exception from the minimum."""
        self.cluster.data[0].query(
            f"CREATE DATABASE {database} WITH DURATION INF REPLICATION 1 SHARD DURATION 1d NAME rp")
        for node in self.cluster.data:
            pc.wait_for(f"{node.name} knows {database}", lambda node=node: database in node.databases())

    def wait_ok(self, seconds=90):
        return wait_status(self.cluster, "the status is OK, and no job runs", lambda found: found["verdict"] == "ok"
                           and all(
            job["finished"] for job in self.cluster.answer("jobs")["jobs"]), seconds)

    def placed(self, database=DATABASE):
        return self.cluster.answer("placement", "-db", database)["databases"][0]

    def refusal(self, *words):
        done = self.cluster.ctl(*words)
        self.assertNotEqual(done.returncode, 0, done)
        return " ".join((done.stdout + done.stderr).split())


class Growth(Case):
    def test_each_answer_is_that_of_a_single_node(self):
        if not scenario.REAL:
            self.skipTest("the fake data node cannot run these queries")
        single = self.enterContext(answers_kit.single_node())
        first, _ = self.begin_default(2)
        for statement in PROVISIONING * 2:
            first.query(statement)
        judge = answers_kit.Judge(self.cluster, single)

        def check(after):
            self.wait_ok()
            for is_new_group in (judge.batches == 0, True):
                if is_new_group:
                    judge.write_batch(START + judge.batches * DAY)
                judge.wait_for_metadata()
                self.assertEqual(judge.differences(repeats=2), {}, after)
            self.assertEqual({len(owners) for owners in self.cluster.shards(DATABASE).values()}, {2}, after)
        check("provisioning")
        self.add(), self.add()
        plan = " ".join(self.cluster.must("rebalance", "-y", "-wait", "2m").split())
        self.assertIn(f"gets nothing of database {DATABASE}, because it is kept together", plan)
        check("growth")
        self.cluster.let_the_leader_see()
        home = self.cluster.shards(DATABASE)[1][0]
        home.kill()
        home.wipe()
        home.start()
        pc.wait_for("the leader refills the node", lambda: self.cluster.answer("jobs")["jobs"], 60, 0.3)
        check("a new disk")


class Minimum(Case):
    def test_the_factor_stays_as_sent_and_the_tools_show_the_effective_number(self):
        first, *_ = self.begin_default(3)
        for _ in range(2):
            self.provision(DATABASE)
        first.write(DATABASE, lines(range(100)), consistency="all")
        self.assertEqual(self.cluster.metadata()["Databases"][0]["RetentionPolicies"][0]["ReplicaN"], 1)
        self.assertEqual([len(owners) for owners in self.cluster.shards(DATABASE).values()], [2])
        self.assertEqual((self.placed()["rule"], self.placed()["replicas"]), ("together", [2]))
        leader = self.cluster.leader()
        self.assertEqual([shard["replica-n"] for shard in leader.get_json("/show-shards")], [2])
        self.assertIsNone(note(self.wait_ok(), "single-replica"))

    def test_older_shards_get_their_replica_when_a_node_joins_or_an_exception_ends(self):
        (first,) = self.begin_default(1)
        for database in (DATABASE, "scratch"):
            self.provision(database)
            first.write(database, lines(range(1000)))
        self.cluster.must("min-replicas", "1", "-db", "scratch")
        second = self.add()
        pc.wait_for("a second owner", lambda: len(self.owners()) == 2, 60, 0.2)
        self.assertIn("scratch", note(self.wait_ok(), "single-replica")["text"])
        self.assert_only_on([first, second])
        self.assertEqual(self.cluster.shards("scratch"), {2: [first]})

        self.cluster.must("min-replicas", "default", "-db", "scratch")
        pc.wait_for("the leader's job", lambda: len(self.cluster.answer("jobs")["jobs"]) == 2)
        for command in ("rebalance", "heal"):
            self.cluster.must(command, "-y")
        self.wait_ok()
        self.assertEqual(len(second.read_shard("scratch", 2)), 1000)

    def test_a_drain_keeps_the_minimum_if_it_can(self):
        first, second = self.begin_default(2)
        self.provision(DATABASE)
        first.write(DATABASE, lines(range(1000)), consistency="all")
        third = self.add()
        self.assertNotIn("below the minimum", self.cluster.must("drain", first.tcp, "-y", "-wait", "1m"))
        self.assert_only_on([second, third])
        done = self.cluster.ctl("drain", second.tcp, "-y", "-wait", "1m")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("1 shard below the minimum of replicas", " ".join((done.stdout + done.stderr).split()))
        self.assert_only_on([third])

    def test_bad_input_changes_nothing(self):
        self.begin_default(0)
        self.assertTrue(self.cluster.answer("placement", "spread", "-if-new", "-dry-run")["stored"])
        for words in (("0",), ("17",), ("two",), ("1", "-db", "absent"), ("1", "2"), ("1", "-db", "x", "-inherited")):
            self.refusal("min-replicas", *words)
        self.assertEqual(self.cluster.must("min-replicas"), "Minimum of replicas: 2\n")


class Spreading(Case):
    def test_a_restore_keeps_a_split_database_spread_and_follows_the_minimum(self):
        first, *_ = self.begin_default(2)
        self.cluster.must("placement", "spread")
        self.cluster.create_database(DATABASE, copies=1)
        first.write(DATABASE, lines(range(1000)), consistency="all")
        backup = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster.must("backup", backup)
        first, *_ = self.begin_default(3)
        self.assertIn("cannot be the name", self.refusal("restore", "-db", DATABASE, "-newdb", "copy\r", backup))
        self.cluster.must("restore", "-y", "-db", DATABASE, backup)
        self.assertEqual(self.placed()["rule"], "spread")
        self.assertEqual([len(owners) for owners in self.cluster.shards(DATABASE).values()], [2, 2])


class Guards(Case):
    def begin_with_two_copies(self, keys=None):
        nodes = self.begin_default(2, keys)
        self.provision(DATABASE)
        nodes[0].write(DATABASE, lines(range(1000)), consistency="all")
        return nodes

    def test_no_command_drops_values_that_the_other_replica_has_missed(self):
        first, second = self.begin_with_two_copies({"verify-interval": "0s"})
        first.write_shard(DATABASE, 1, [f"m,s={n % 8} v={n + 5000}i {START + n}" for n in range(100)])
        corrected = numbers_on(first)
        self.assertIn("entropy", self.refusal("remove-data", first.tcp))
        self.assertIn("entropy", self.refusal("drain", first.tcp, "-y", "-wait", "1m"))
        self.assertEqual((self.owners(), numbers_on(first)), ({first, second}, corrected))
        self.cluster.must("remove-shard", second.tcp, "1")
        self.assert_only_on([first], corrected)

    def test_a_counter_that_is_always_overwritten_is_no_conflict(self):
        first, second = self.begin_with_two_copies()
        job, count = self.start("drain", first.tcp), 0
        while not self.job(job)["finished"]:
            count += 1
            second.write(DATABASE, [f"counter,s={n} v={count}i {START}" for n in range(200)])
        self.assert_ends(job)
        self.assert_only_on([second])

    def test_a_copy_that_vanishes_during_its_removal_is_not_disowned(self):
        first, second = self.begin_with_two_copies({**job_kit.SLOW, "verify-interval": "0s"})
        first.write_shard(DATABASE, 1, [line.replace("bulk", "bulk,s=1") for line in job_kit.bulk()])
        removal = subprocess.Popen([os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind",
                                    self.cluster.nodes[0].http,
                                    "remove-data", first.tcp], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   text=True)
        self.addCleanup(removal.kill)
        self.wait_step(pc.wait_for("the job", lambda: self.cluster.answer("jobs")["jobs"])[0]["id"], "merge")
        first.kill()
        first.damage_shard(DATABASE, 1)
        first.start()
        said = " ".join(removal.communicate(timeout=pc.patiently(90))[0].split())
        self.assertEqual(removal.returncode, 1, said)
        self.assertIn("no longer lists its copy", said)
        self.assertEqual(self.owners(), {first, second})

    def test_the_files_of_a_lost_shard_stay_until_it_is_given_up(self):
        (first,) = self.begin_default(1, job_kit.SWEEPING)
        self.cluster.must("min-replicas", "1")
        self.provision(DATABASE)
        first.write(DATABASE, lines(range(1000)))
        first.flush_shard(1)
        self.cluster.let_the_leader_see()
        self.cluster.wait_files_recorded(first, 1)
        first.kill()
        oldest = next(path for path in first.shard_files(DATABASE, 1) if path.endswith(".tsm"))
        points = Path(oldest).read_bytes()
        first.lose_shards(DATABASE)
        first.start()
        self.add()
        wait_status(self.cluster, "the shard is lost", lambda found: "shards-lost" in codes(found))
        first.write(DATABASE, lines(range(1000, 1010)))
        first.flush_shard(1)
        Path(oldest + ".bad").write_bytes(points)
        self.assertIn("give-up-shards 1", self.assert_ends(self.start("drain", first.tcp), "files-kept"))
        sweep = pc.wait_for("a sweep",
                            lambda: [job for job in self.cluster.answer("jobs")["jobs"] if job["kind"] == "sweep"], 30)
        self.tasks(sweep[0]["id"])
        self.assertTrue(os.path.exists(oldest + ".bad"))
        self.cluster.must("give-up-shards", "1", "-y")
        self.wait_removed(first)

    def test_the_last_server_needs_force_while_it_is_in_use(self):
        self.begin_default(1)
        (server,) = self.cluster.nodes
        self.assertIn("remove-meta -force", self.refusal("remove-meta", "-y", server.http))
        self.assertEqual(len(self.cluster.metadata()["DataNodes"]), 1)
        self.cluster.must("remove-meta", "-y", "-force", "-tcpAddr", server.raft, server.http)
        self.assertEqual(server.status()["leader"], "")


if __name__ == "__main__":
    scenario.main()
