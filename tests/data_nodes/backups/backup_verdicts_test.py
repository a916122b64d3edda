# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup of verified replicas reads one of them once. If anything has changed, it has them compared."""
import concurrent.futures
import glob
import os

import backup_kit
import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, bulk, lines
from scenario import pc


def sent_bytes(node):
    """A node reads each byte that it streams. The fake keeps its files in memory."""
    with open(f"/proc/{node.process.pid}/io", encoding="ascii") as counters:
        return int(counters.readline().split()[1])


class Verdicts(job_kit.JobCase):
    def setUp(self):
        self.first, self.second = self.begin(copies=2, keys={"verify-interval": "3m"})
        self.grow(0, 1)

    def grow(self, *parts):
        """Leaves the replicas equal and verified, but cut into different files."""
        self.first.flush_shard(1)
        for part in range(*parts):
            self.first.write(DATABASE, [line.replace("bulk", f"bulk{part}") for line in bulk()], consistency="all")
        for node in (self.first, self.second):
            node.flush_shard(1)
        self.wait_verified()

    def verdicts(self):
        return self.cluster.leader().get_json("/shard-health?verdicts=true")["verdicts"]

    def wait_verified(self):
        def is_verified():
            status = self.cluster.leader().get_json("/cluster-status", timeout=30)
            return status["shards"]["verified"] == 1 and self.verdicts()
        pc.wait_for("the shard has a verdict for backups", is_verified, 120, 0.5)

    def back_up(self, *flags, compares, **options):
        def comparisons():
            return sum(job["kind"] == "compare" for job in self.cluster.answer("jobs")["jobs"])
        before = comparisons()
        backup = backup_kit.back_up(self.cluster, "-from", self.first.tcp, *flags, **options)
        self.assertEqual(comparisons() - before, int(compares))
        return backup

    def assert_whole(self, backup):
        self.assertTrue(backup.values() == backup_kit.owned_values(self.cluster, DATABASE))

    def test_verified_replicas_are_read_once(self):
        for name, parts in (("small", None), ("large", (1, 10))):
            if parts:
                self.grow(*parts)
            self.assertEqual(len({copy["digest"] for copy in self.verdicts()[0]["copies"]}), 2)
            size, before = self.first.shards()[1]["size"], sum(map(sent_bytes, self.cluster.data))
            backup = self.back_up(compares=False, name=name)
            self.assertLess(backup.answer["bytes"], 1.1 * size)
            if scenario.REAL:
                ratio = (sum(map(sent_bytes, self.cluster.data)) - before) / size
                print(f"the nodes read {ratio:.2f} bytes for each of {size}")
                self.assertTrue(1 <= ratio <= 1.5, ratio)
            self.assert_whole(backup)
        self.assertEqual(self.back_up(compares=False, name="large").answer["copied"], 0)

    def test_a_verdict_without_digests_gets_them(self):
        """`heal` records such a verdict. A new leader's own first round takes 10 s."""
        (server,) = self.cluster.nodes
        server.stop()
        self.first.write(DATABASE, lines([5000]), consistency="all")
        for node in self.cluster.data:
            node.flush_shard(1)
        del server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"]
        server.start()
        pc.wait_for("heal verifies the shard", lambda: self.cluster.ctl("heal", "-y")
                    and server.get_json("/cluster-status")["shards"]["verified"] == 1, 30, 0.2)
        self.assertEqual(self.verdicts(), [])
        self.wait_verified()
        self.assert_whole(self.back_up(compares=False))

    def test_a_point_that_only_the_other_owner_has_is_saved(self):
        self.second.write_shard(DATABASE, 1, lines([5000]))
        self.assert_whole(self.back_up(compares=True))

    def test_an_owner_that_is_down_is_a_doubt(self):
        self.second.kill()
        self.assertEqual(list(self.back_up(compares=False, status=backup_kit.WITH_DOUBTS).doubts), [1])
        pc.wait_for("the leader offers no verdict", lambda: not self.verdicts(), 30, 0.2)

    def test_hidden_damage_leads_to_the_other_copy(self):
        if not scenario.REAL:
            self.skipTest("the fake reads its files only when it starts")
        expected = self.second.read_shard(DATABASE, 1)
        disk_kit.flip_bit(max(disk_kit.files_of(self.first, DATABASE, 1, ".tsm"), key=os.path.getsize), 5000,
                          keeps_time=True)
        self.assertTrue(self.back_up(compares=True, status=None).values() == expected)

    def test_a_delete_on_one_owner_after_the_listing_changes_the_digest(self):
        self.first.write(DATABASE, lines(range(1000), day=1), consistency="all")
        for node in self.cluster.data:
            node.flush_shard(2)
        pc.wait_for("both shards have verdicts", lambda: len(self.verdicts()) == 2, 120, 0.5)
        expected = backup_kit.owned_values(self.cluster, DATABASE)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            backup = pool.submit(self.back_up, "-rate", "250000", compares=True)
            pc.wait_for("shard 1 is being read", lambda: glob.glob(f"{self.cluster.root}/backups/*s1*"), 60, 0.02)
            self.first.execute_here(f"DELETE FROM m WHERE time > {scenario.START + scenario.DAY + 500}", DATABASE)
            self.assertTrue(backup.result().values() == expected)


if __name__ == "__main__":
    scenario.main()
