# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl placement, and how jobs, backups and restores keep a database together."""
import glob
import time
import unittest

import operator_kit as kit
import restore_kit
import scenario
from job_kit import bulk
from operator_kit import DATABASE, QUICK, TO_THE_END
from scenario import DAY, START, pc


def placement(cluster, database=DATABASE):
    (found,) = cluster.answer("placement", "-db", database)["databases"]
    return found


def write_days(cluster, database, days):
    for day in days:
        cluster.data[0].write(database, [f"m,s={n % 16} v={n}i {START + day * DAY + n}" for n in range(100)],
                              consistency="all")


class Placement(unittest.TestCase):
    def assert_together(self, cluster, database=DATABASE):
        found = placement(cluster, database)
        self.assertEqual((found["rule"], found["split"], found["needs-rebalance"]), ("together", False, False), found)
        for owners in cluster.shards(database).values():
            self.assertEqual({node.tcp for node in owners}, set(found["homes"]))
        return found["homes"]

    def test_jobs_gather_a_database_and_keep_it_together(self):
        with kit.Cluster(1) as cluster:
            cluster.begin(4)
            cluster.spread()
            write_days(cluster, DATABASE, range(2))
            self.assertFalse(cluster.answer("placement", "together", "-if-new")["stored"])
            self.assertIn("would be together", cluster.must("placement", "together", "-dry-run"))
            self.assertRegex(cluster.must("placement"), r"db +spread +yes")
            self.assertIn("run `rebalance`", cluster.must("placement", "together"))
            note, staying = cluster.answer("rebalance", *TO_THE_END)["notes"]
            self.assertIn("gets nothing of database db", staying)
            self.assertIn("SHOW statements on database db wait", note)
            write_days(cluster, DATABASE, [2])
            homes = self.assert_together(cluster)
            self.assertEqual(len(cluster.shards(DATABASE)), 5)
            self.assertIn("Nothing to do", cluster.must("rebalance"))

            spare = next(node for node in cluster.data if node.tcp not in homes)
            shard = str(min(cluster.shards(DATABASE)))
            self.assertIn("Note: database db is split after this job, so the limits in docs/gateway.md#limits apply",
                          " ".join(cluster.must("move-shard", homes[0], spare.tcp, shard, "-dry-run").split()))
            cluster.must("drain", homes[0], *TO_THE_END)
            drained = self.assert_together(cluster)
            self.assertEqual((homes[0] in drained, drained[1]), (False, homes[1]))

            lost = next(node for node in cluster.data if node.tcp == drained[1])
            lost.kill()
            cluster.wait_down(lost)
            cluster.must("heal", *TO_THE_END)
            self.assertNotIn(lost.tcp, self.assert_together(cluster))

    def test_a_plan_that_completes_the_work_of_an_active_job_predicts_no_split(self):
        with kit.Cluster(1) as cluster:
            source, _ = cluster.begin(2)
            write_days(cluster, DATABASE, range(2))
            (destination,) = cluster.join_data(1, QUICK)
            move = ("move-shard", source.tcp, destination.tcp)
            self.assertIn("split after this job", cluster.must(*move, "2", "-dry-run"))
            cluster.must(*move, "1", "-y")
            cluster.must("jobs", "pause", "1")
            self.assertNotIn("split after this job", cluster.must(*move, "2", "-dry-run"))

    def test_no_rebalance_is_advised_while_a_job_changes_the_owners(self):
        with kit.Cluster(1) as cluster:
            nodes = cluster.begin(4)
            cluster.spread()
            write_days(cluster, DATABASE, [0])
            self.assertIn("run `rebalance`", cluster.must("placement", "together"))
            shard, owners = min(cluster.shards(DATABASE).items())
            destination = next(node for node in nodes if node not in owners)
            cluster.must("move-shard", next(iter(owners)).tcp, destination.tcp, str(shard), "-y")
            cluster.must("jobs", "pause", "1")
            self.assertEqual(placement(cluster)["job"], 1)
            output = cluster.must("placement")
            self.assertIn("a job is changing the owners of database db", output)
            self.assertNotIn("rebalance", output)
            self.assertIn("docs/gateway.md#limits apply to the split database db", " ".join(output.split()))

    def test_rebalance_moves_whole_databases(self):
        with kit.Cluster(1) as cluster:
            cluster.form().must("min-replicas", "1")
            self.assertTrue(cluster.answer("placement", "together", "-if-new")["stored"])
            (first,) = cluster.join_data(1, QUICK)
            names = ("a", "b", "c", "d")
            for name in names:
                cluster.create_database(name, copies=1)
                write_days(cluster, name, range(3))
            for shard in first.shards():
                first.flush_shard(shard)
            cluster.must("placement", "together", "-db", "a", "-on", first.tcp)
            cluster.join_data(1, QUICK)
            job = cluster.answer("rebalance", "-y")["job"]

            def has_ended():
                shown = cluster.leader().get_json(f"/jobs?id={job}")
                self.assertEqual([found for found in cluster.answer("placement")["databases"] if found["split"]], [])
                return shown["state"] == "done"
            pc.wait_for("the job ends", has_ended, 80, 0.05)
            homes = [self.assert_together(cluster, name) for name in names]
            self.assertEqual((homes[0], homes.count([first.tcp])), ([first.tcp], 2))

    def test_mistakes_change_nothing(self):
        with kit.Cluster(1) as cluster:
            cluster.begin(1)
            cluster.create_database("_internal")
            for status, text, *words in (
                    (2, "expected one of", "apart"), (2, "-on needs", "together", "-on", "1"),
                    (2, "must not be empty", "together", "-db", ""), (1, "does not exist", "together", "-db", "other"),
                    (1, "no data node has", "together", "-db", DATABASE, "-on", "99"),
                    (1, "twice", "together", "-db", DATABASE, "-on", f"{cluster.data[0].tcp},{cluster.data[0].tcp}"),
                    (1, "always spread", "together", "-db", "_internal")):
                done = cluster.ctl("placement", *words)
                self.assertEqual(done.returncode, status, done.stderr)
                self.assertIn(text, done.stderr)
            self.assertEqual(cluster.leader().get_json("/placement")["default"], "together")
            self.assertEqual(cluster.ctl("placement", "default").returncode, 2, "it lacks -db")
            self.assertFalse(placement(cluster)["exception"])

    def test_a_restore_finds_room_or_splits_the_database(self):
        with kit.Cluster(1) as cluster:
            cluster.begin(3, copies=1)
            cluster.must("min-replicas", "1")  # A restore follows the cluster's minimum.
            cluster.must("placement", "together")
            for day in range(4):
                cluster.data[0].write(DATABASE, bulk(day)[:520])
            directory = restore_kit.back_up(cluster)
            (home,) = self.assert_together(cluster)
            roomy = [node.tcp for node in cluster.data if node.tcp != home][-1]

            def restore(name, capacity):
                for node in cluster.data:
                    size = capacity if node.tcp == roomy else "3MiB"
                    cluster.must("node-labels", "set", "-nodeid", node.tcp, "-labels", f'{{"capacity":"{size}"}}')
                done = cluster.ctl("restore", "-y", "-db", DATABASE, "-newdb", name, directory)
                self.assertEqual(done.returncode, 0, done.stderr)
                return done.stderr
            self.assertNotIn("spread", restore("whole", "1GiB"))
            self.assertEqual(self.assert_together(cluster, "whole"), [roomy])
            self.assertFalse(placement(cluster, "whole")["exception"] or placement(cluster, "whole")["chosen"])
            self.assertIn("gets the rule spread", restore("parts", "3MiB"))
            self.assertTrue(placement(cluster, "parts")["split"])

            cluster.must("placement", "spread", "-force")
            (metadata,) = glob.glob(directory + "/*.meta")
            restored = cluster.must("restore", "-meta-only-overwrite-force", "-y", metadata)
            self.assertIn("replace the placement rules", restored)
            self.assertEqual(self.assert_together(cluster), [home])

    def test_truncation_warns_of_a_group_with_points(self):
        with kit.Cluster(1) as cluster:
            (first,) = cluster.begin(1)
            write_days(cluster, DATABASE, [0])
            self.assertEqual(cluster.ctl("truncate-shards").stderr, "")
            first.write(DATABASE, f"m v=1i {time.time_ns() + 3 * DAY}")
            done = cluster.ctl("truncate-shards", "-force")
            self.assertEqual((done.returncode, done.stdout), (0, "Truncated shards.\n"))
            self.assertIn("warning: 1 truncated shard group may hold points later than the cut", done.stderr)


if __name__ == "__main__":
    scenario.main()
