# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Series that a shard's files have and its index lacks are found, and repaired without writing a value."""
import time

import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, INDEXES, lines
from scenario import DAY, START, data_node, pc
from status_kit import codes, wait_status, wait_verified

QUICK = {"verify-interval": "36s"}
ODD_SERIES = ['"m"', "java.lang:type=Memory", r"a\ b,k\ 1=v\,2", r"a\\,b=c", r"a\=b", r"disk,path=c:\x\y", "é,t=ü"]
FINDING = "The index of a replica lacks series"


class Index(job_kit.JobCase):
    def contents(self, node):
        """The copy's values, and on a real node also the fields that queries show."""
        fields = node.query("SHOW FIELD KEYS", DATABASE) if scenario.REAL else []
        return node.read_shard(DATABASE, 1), fields

    def entropy(self):
        """The details of the shards that differ."""
        tasks = self.cluster.answer("entropy", "show")["result"]["tasks"]
        return [task["detail"] for task in tasks if task["result"] == "differs"]

    def test_verification_finds_an_emptied_index_and_heal_repairs_it(self):
        whole, emptied = self.begin(2, QUICK, "tsi1")
        whole.write(DATABASE, [f"{series} v=1i {START}" for series in ODD_SERIES], consistency="all")
        wait_verified(self.cluster)
        before = self.contents(emptied)
        disk_kit.empty_index(emptied, DATABASE, 1)
        self.assertEqual(emptied.bypassed().count(DATABASE), 0)
        found = wait_status(self.cluster, "the finding", lambda found: "index-incomplete" in codes(found), 60)
        self.assertEqual(found["verdict"], "warning")
        self.assertIn(FINDING, self.cluster.nodes[0].tail(10**7))
        self.assertIn(f"15 series on {emptied.tcp}", self.assert_ends(self.start("heal")))
        self.assertEqual((emptied.bypassed().count(DATABASE), self.contents(emptied)), (1000, before))
        wait_verified(self.cluster, 60)
        disk_kit.restart(emptied)
        self.assertEqual(emptied.bypassed().count(DATABASE), 1000)

    def test_auto_repair_restores_an_emptied_index(self):
        _, emptied = self.begin(2, {**QUICK, "auto-repair": "true"}, "tsi1")
        wait_verified(self.cluster)
        disk_kit.empty_index(emptied, DATABASE, 1)
        pc.wait_for("the repair", lambda: emptied.count(DATABASE) == 1000, 90, 0.3)
        wait_verified(self.cluster, 60)

    def test_entropy_covers_a_shard_with_one_replica(self):
        (node,) = self.begin(index="tsi1")
        before = self.contents(node)
        self.assertEqual(self.entropy(), [])
        disk_kit.empty_index(node, DATABASE, 1)
        wait_status(self.cluster, "the node is back", lambda found: found["verdict"] == "ok")
        shown = " ".join(self.cluster.must("entropy", "show").split())
        for text in (f"Shard 1: the index lacks 8 series on {node.tcp}", "entropy repair 1", "1 differs"):
            self.assertIn(text, shown)
        self.assertEqual(node.count(DATABASE), 0)
        self.assert_ends(self.start("entropy", "repair", "1"))
        self.assertEqual((node.count(DATABASE), self.contents(node), self.entropy()), (1000, before, []))

    def test_a_healthy_shard_gets_no_finding(self):
        for index in INDEXES:
            with self.subTest(index):
                first, second = self.begin(2, QUICK, index)
                first.write(DATABASE, [f"{series} v=1i {START}" for series in (*ODD_SERIES, "gone,s=1", "part,s=1")] +
                            [f"part,s=2 v=1i {START + number}" for number in range(9)], consistency="all")
                for line in (f'm,s=conflict v="text" {START}', f"m,s=reserved time=1 {START}"):
                    with self.assertRaises(data_node.RequestError):
                        first.write(DATABASE, line, consistency="all")
                self.assertEqual(self.entropy(), [])
                for statement in ("DROP SERIES FROM m WHERE s = '3'", "DROP MEASUREMENT gone",
                                  f"DELETE FROM part WHERE time < {START + 5}"):
                    first.query(statement, DATABASE)
                    self.assertEqual(self.entropy(), [], statement)
                disk_kit.restart(second)
                wait_verified(self.cluster, 60)
                self.assertEqual(self.entropy(), [])
                self.assertNotIn(FINDING, self.cluster.nodes[0].tail(10**7))

    def test_a_move_hides_no_series_that_begins_to_write_meanwhile(self):
        count = 20_000 if scenario.REAL else 4000
        for index in INDEXES:
            with self.subTest(index):
                (source,) = self.begin(index=index)
                for first in range(0, count, 5000):
                    numbers = range(first, min(first + 5000, count))
                    source.write(DATABASE, [f"wide,s={number} v=1i {START}" for number in numbers], timeout=120)
                # Without a series that stays, an inmem index can lose a batch until the node restarts.
                source.write(DATABASE, [*lines([0], day=1), f"wide,s=stays other=1i {START + DAY}"])
                job = self.start_move(source, self.add())
                pc.wait_for("the deletion begins", lambda: 1 not in source.shards(), 120, 0.005)
                written = 0
                while written < count and self.job(job)["tasks"][0]["step"] != "finished":
                    numbers = [number * 7919 % count for number in range(written, written + 50)]
                    source.write(DATABASE, [f"wide,s={number} v=1i {START + DAY}" for number in numbers], timeout=120)
                    written += len(numbers)
                    time.sleep(0.02)
                self.assert_ends(job, seconds=120)
                print(f"{index}: {written} series began to write during the deletion")
                self.assertGreater(written, 0)
                self.cluster.wait_for_count(DATABASE, 1001)
                self.assertEqual(source.count(DATABASE, "wide", timeout=60), count + written)
                self.assertNotIn("writes-failing", codes(wait_status(self.cluster, "a status", bool)))


if __name__ == "__main__":
    scenario.main()
