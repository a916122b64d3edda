# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""truncate-shards names the continuous queries that can store a result twice, and the manual's remedy works."""
import time
from typing import Any

import job_kit
import operator_kit
import scenario
from job_kit import DATABASE
from scenario import data_node, pc

SECOND = 10**9
CLAUSES = {"plain": "", "rare": "RESAMPLE EVERY 2s", "again": "RESAMPLE FOR 4s", "early": "RESAMPLE EVERY 500ms"}


def select(name: str, condition: str = "") -> str:
    return f"SELECT count(v) INTO {name} FROM live {condition} GROUP BY time(1s)"


class Truncation(job_kit.JobCase):
    def begin_with_queries(self, copies: int = 2) -> job_kit.Node:
        self.cluster = self.enterContext(operator_kit.Cluster(1)).form()
        self.settings = data_node.Settings(continuous_query_interval="100ms")
        node = self.add()
        self.cluster.create_database(DATABASE, copies, shard_duration="5200w")
        for name, clause in CLAUSES.items():
            node.query(f"CREATE CONTINUOUS QUERY {name} ON {DATABASE} {clause} BEGIN {select(name)} END")
        return node

    def cuts(self) -> dict[str, bool]:
        return {each["Name"]: bool(each["RetentionPolicies"][0]["ShardGroups"][0].get("TruncatedAt"))
                for each in self.cluster.metadata()["Databases"]}

    def said(self, *words: str, status: int = 0) -> str:
        done = self.cluster.ctl("truncate-shards", *words)
        self.assertEqual(done.returncode, status, done)
        return " ".join((done.stdout + done.stderr).split())

    def test_only_a_cut_that_changes_owners_and_doubles_nothing_needs_no_force(self) -> None:
        node = self.begin_with_queries(copies=1)
        self.cluster.spread()  # With one replica, a second node then changes the owners of the next group.
        self.assertEqual(self.cluster.ctl("truncate-shards").stderr, "", "no group is cut")
        self.cluster.create_database("other", 1, shard_duration="5200w")
        for database in (DATABASE, "other"):
            node.write(database, f"m v=1i {time.time_ns()}")
        self.assertRegex(self.said(), "^No shard group needs.* leaves out 2 shard groups, because the next would have")
        self.assertEqual(self.cuts(), {DATABASE: False, "other": False})

        self.add()
        named = f"continuous queries {DATABASE}.again, {DATABASE}.early can store"
        for words in ((), ("-dry-run",), ("-db", DATABASE)):
            self.assertIn(named, self.said(*words, status=1))
        self.assertIn("does not exist", self.said("-db", "absent", status=1))
        self.assertRegex(self.said("-db", "other", "-dry-run"),
                         "end 1 shard group .* may hold points later than the cut")
        self.assertEqual(self.cuts(), {DATABASE: False, "other": False})
        self.assertIn("Truncated shards.", self.said("-db", "other"))
        self.assertEqual(self.cuts(), {DATABASE: False, "other": True})
        self.assertIn(named, self.said("-force"))
        self.assertEqual(self.cuts(), {DATABASE: True, "other": True})

    def test_a_new_duration_is_a_reason_to_cut(self) -> None:
        node, _ = self.begin(2)
        node.write(DATABASE, f"m v=1i {2 * job_kit.START + job_kit.DAY}")
        self.assertIn("No shard group needs", self.said())
        self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp",
                                   ShardGroupDuration=3600 * SECOND)
        self.assertIn("Truncated shards.", self.said())

    def test_recomputing_removes_the_duplicates(self) -> None:
        if not scenario.REAL:
            self.skipTest("the fake computes no results")
        node = self.begin_with_queries()
        node.write(DATABASE, f"live v=1i {time.time_ns()}")
        began = time.time_ns() // SECOND * SECOND + SECOND
        self.cluster.must("truncate-shards", "-delay", "3s", "-force")
        cut = self.cluster.metadata()["Databases"][0]["RetentionPolicies"][0]["ShardGroups"][0]["TruncatedAt"]
        first = (cut + SECOND - 1) // SECOND * SECOND
        while time.time_ns() < first + 9 * SECOND:
            node.write(DATABASE, f"live v=1i {time.time_ns()}")
            time.sleep(0.1)

        def repeated(name: str) -> int:
            rows: list[dict[str, Any]] = node.query(f"SELECT * FROM {name} WHERE time >= {began}", DATABASE)
            self.assertGreater(len(rows), 8)
            return len(rows) - len({row["time"] for row in rows})
        self.assertEqual((repeated("plain"), repeated("rare")), (0, 0))
        self.assertGreater(repeated("again"), 0)
        span = f"WHERE time >= {first} AND time < {first + 4 * SECOND}"
        scenario.delete(node, f"DELETE FROM again {span}", DATABASE)
        node.query(select("again", span), DATABASE)
        pc.wait_for("the results are back", lambda: len(node.query(f"SELECT * FROM again {span}", DATABASE)) == 4)
        self.assertEqual(repeated("again"), 0)


if __name__ == "__main__":
    scenario.main()
