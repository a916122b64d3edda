# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Only writes that continue make a copy join early, and such a copy misleads no backup and no continuous query."""
import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import threading
import time

import downsample_kit
import job_kit
import operator_kit as kit
import scenario
from backup_kit import WITH_DOUBTS, back_up
from job_kit import DATABASE, bulk, lines, numbers_on
from scenario import DAY, START, data_node, pc

RATE = 200
#: The upload of half of bulk() takes about a second.
KEYS = {"merge-read-rate": "1000000", "merge-write-rate": str(RATE)}
BACKLOG = 35 * RATE


@contextlib.contextmanager
def writing(node, batch):
    """Writes batch(0), batch(1) and so on, four times a second."""
    stopped, began = threading.Event(), time.monotonic()

    def write():
        for number in itertools.count():
            if stopped.wait(began + number / 4 - time.monotonic()):
                return
            node.write(DATABASE, batch(number), consistency="all")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stopped.set()
        writer.result()


def churn(number):
    """Overwrites 1,000 points again and again, at twice the rate of the merge."""
    return [f"churn v={number}i {START + number % 10 * 100 + n}" for n in range(RATE // 2)]


class Case(job_kit.JobCase):
    def move_with_backlog(self, source, heir, backlog):
        """Starts a move, and writes `backlog` during its upload. The heir is stopped meanwhile, because on a busy
        machine the copy could otherwise join before the write arrives."""
        job = self.start_move(source, heir)
        pc.wait_for("the upload runs", lambda: " sent" in self.job(job)["waiting"], 60, 0.05)
        heir.pause()
        try:
            source.write(DATABASE, backlog)
        finally:
            heir.resume()
        return job

    def wait_joining(self, job):
        pc.wait_for("the copy joins", lambda: self.job(job)["tasks"][0]["step"] != "copy", 120, 0.2)
        pc.wait_for("status names the copy", lambda: "copy-joining" in self.cluster.ctl("status", "-o", "json").stdout)


class Backfill(Case):
    def move_during(self, batch):
        source, other = self.begin(2, KEYS)
        source.write(DATABASE, bulk()[:500], consistency="all")
        heir = self.add()
        job = self.move_with_backlog(source, heir, lines(range(1000, 1000 + BACKLOG)))

        def has_ended():
            state = self.job(job)
            self.assertFalse(state["tasks"][0].get("joining"))
            if state["tasks"][0]["step"] in ("join", "catch-up"):
                self.assertEqual(heir.count(DATABASE), 1000 + BACKLOG)
            return state["finished"]
        with writing(source, batch) if batch else contextlib.nullcontext():
            pc.wait_for("the move ends", has_ended, 180, 0.2)
        self.assertGreaterEqual(self.job(job)["values-merged"], BACKLOG)
        self.assert_only_on([other, heir], range(1000 + BACKLOG))

    def test_it_is_merged_before_the_join(self):
        self.move_during(None)

    def test_a_few_writes_after_it_change_nothing(self):
        self.move_during(lambda number: [f"tick v=1i {START + number}"])

    def test_it_reaches_an_idle_shard_whose_copy_waits_for_its_database(self):
        """Shard 1 is idle, shard 2 was never written, and the rounds of shard 3 delay the join."""
        source, _ = self.begin(2, KEYS)
        self.cluster.write_command("CreateShardGroup", Database=DATABASE, Policy="rp", Timestamp=START + DAY)
        source.write(DATABASE, bulk(2), consistency="all")
        heir = self.add()
        job = self.start("drain", source.tcp)
        self.wait_job(job, "uploads", lambda state: any(
            task["shard"] == 3 and " sent" in task["detail"] for task in state["tasks"]))
        source.write(DATABASE, lines(range(1000), 2))
        self.wait_job(job, "merges", lambda state: state["values-merged"] > 0)
        source.write(DATABASE, lines(range(1000, 3000), 2))
        self.wait_job(job, "merges the last shard", lambda state: state["values-merged"] > 1000)
        source.write(DATABASE, lines(range(1000, 3000)))
        pc.wait_for("the database joins", lambda: heir in self.owners(), 120, 0.1)
        self.assertEqual(len(numbers_on(heir)), 3000)
        self.assertEqual({task["shard"]: task["result"] for task in self.tasks(job)},
                         {1: "done", 2: "unknown-copy", 3: "done"})
        self.assertEqual(set(heir.shards()), {1, 3})


class LateWrites(Case):
    def test_they_are_merged_during_the_grace(self):
        owners = self.begin(2, keys={"move-grace": "10m"})
        heir = self.add()
        job = self.start_move(owners[0], heir)
        self.wait_step(job, "catch-up")
        for end in (2000, 3000):
            for owner in owners:  # As from a node that has routed the write before the join.
                owner.write_shard(DATABASE, 1, lines(range(end - 1000, end)))
            pc.wait_for("the new owner has the write", lambda: heir.count(DATABASE) == end, 30, 0.2)
        self.wait_job(job, "still waits", lambda state: "move-grace" in state["waiting"])
        self.assertEqual(self.job(job)["values-merged"], 2000)


class Backups(Case):
    def values_in(self, backup, measurement):
        return [value for (series, _, _), value in backup.values().items() if series == measurement]

    def test_overwrites_outrun_the_merge(self):
        source, _ = self.begin(2, KEYS)
        source.write(DATABASE, bulk()[:500] + [f"old v=1i {START + n}" for n in range(BACKLOG)], consistency="all")
        heir = self.add()
        job = self.move_with_backlog(source, heir, [f"old v=2i {START + n}" for n in range(BACKLOG)])
        with writing(source, churn):
            self.wait_joining(job)
            self.cluster.must("jobs", "pause", str(job))
            # These points also make the joining copy the larger one.
            heir.write_shard(DATABASE, 1, [line.replace("bulk", "only") for line in bulk()[:200]])
            hurried = back_up(self.cluster, "-wait", "2s", name="hurried", status=None)
            self.assertEqual(self.values_in(hurried, b"old").count(2), BACKLOG)
            self.assertEqual(len(self.values_in(hurried, b"only")), 200)
            self.assertIn(f"{heir.tcp} is still joining", " ".join(hurried.doubts[1]))
            self.cluster.must("jobs", "resume", str(job))
            self.assertTrue(self.job(job)["tasks"][0]["joining"])
            patient = back_up(self.cluster)
        self.assertEqual(self.values_in(patient, b"old").count(2), BACKLOG)
        self.assert_ends(job)

    def test_a_wait_for_the_start_of_a_group_is_outlasted(self):
        """The deletion waits until 80 s after a start that is 75 s away. A backup's usual patience is 120 s."""
        source, _ = self.begin(2, {"move-grace": "8s"})
        source.write(DATABASE, f"other v=1i {time.time_ns() + DAY}")
        job = self.start_move(source, self.add())
        self.wait_job(job, "waits for its grace", lambda state: (state["wait"] or {}).get("cause") == "grace")
        self.wait_step(job, "retire")
        self.let_last_group_start_in(seconds=75)
        self.wait_job(job, "waits for the group", lambda state: (state["wait"] or {}).get("cause") == "group-start")
        back_up(self.cluster, "-wait", "1s", name="hurried", status=WITH_DOUBTS)
        self.assertGreater(self.job(job)["wait"]["seconds-left"], 125)
        done = self.cluster.ctl("backup", os.path.join(self.cluster.root, "patient"), timeout=400)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn(f"Job {job} continues in 2m", done.stdout)
        self.assert_ends(job)


class ContinuousQueries(Case):
    def test_the_holder_has_a_joining_copy(self):
        cluster = self.cluster = self.enterContext(kit.Cluster(1, KEYS)).form()
        self.addCleanup(self.print_jobs)
        self.settings = dataclasses.replace(kit.QUICK, continuous_query_interval="1s")
        source, _ = self.add(), self.add()
        cluster.create_database(DATABASE, shard_duration="5200w")
        source.write(DATABASE, bulk()[:500], consistency="all")
        heir = self.add()
        cluster.let_the_leader_see()
        target = f"/lease?name=continuous_querier&nodeid={cluster.node_id(heir)}"
        self.assertEqual(pc.request(cluster.leader().http, "GET", target)[0], 200)
        # Each run computes two intervals, so a wrong run would also overwrite a right result.
        source.query(downsample_kit.create_statement("rp").replace("BEGIN", "RESAMPLE FOR 10s BEGIN"))
        self.assertEqual(list(data_node.continuous_query_runners(cluster.data, 150)), [heir])
        start = downsample_kit.next_boundary()
        with writing(source, lambda number: [*churn(number), downsample_kit.line()]):
            job = self.move_with_backlog(source, heir, [f"backfill v=1i {START + n}" for n in range(BACKLOG)])
            self.wait_joining(job)
            pc.wait_for("the move ends", lambda: self.job(job)["finished"], 240, 0.5)
            end = downsample_kit.next_boundary()
            pc.wait_for("the query has run", lambda: heir.query(f"SELECT * FROM counts WHERE time >= {end}", DATABASE),
                        60, 0.5)
        self.assert_ends(job)
        self.assertEqual(downsample_kit.bad_intervals(
            lambda statement: [(row["time"], row["count"]) for row in heir.query(statement, DATABASE)], start, end), {})
        self.assertNotIn("continuous-query.gap", cluster.must("events"))


if __name__ == "__main__":
    scenario.main()
