# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Jobs on a busy shard, in a time lapse: merge-read-rate makes a small shard as slow to read as a large one.

A client writes all the time, and queries every ready node. No answer may lack a point that is older than five seconds.
"""
import bisect
import collections
import concurrent.futures
import dataclasses
import glob
import itertools
import os
import threading
import time

import disk_kit
import operator_kit as kit
import scenario
import tls_kit
import volume_kit
from job_kit import DATABASE, bulk, is_receiving
from scenario import START, pc

LAG_SECONDS = 5
BATCHES_PER_SECOND = 5


@dataclasses.dataclass(frozen=True)
class Lapse:
    megabytes: int = 24
    read_rate: int = 1_600_000
    write_rate: int = 1000
    values_per_second: int = 480
    flushes_each_second: bool = True


class Client:
    """Each batch has one point of `tick`, which a merge writes after those of `m`."""

    def __init__(self, case, node):
        self.case, self.node = case, node
        self.series = case.lapse.values_per_second // BATCHES_PER_SECOND // 4
        self.acknowledged_at = []
        self.stopped = threading.Event()
        self.asked, self.wrong = collections.Counter(), []

    def write(self):
        began = time.monotonic()
        for batch in itertools.count():
            if self.stopped.wait(began + batch / BATCHES_PER_SECOND - time.monotonic()):
                return
            when = START + batch
            points = [f'm,s={n} i={batch}i,f={batch * n / 7},b=true,t="{n}" {when}' for n in range(self.series)]
            self.node.write(DATABASE, [*points, f"tick v=1i {when}", f"latest v={batch}i {START}"])
            self.acknowledged_at.append(time.monotonic())

    def ask(self, node):
        due = bisect.bisect(self.acknowledged_at, time.monotonic() - LAG_SECONDS)
        if not self.case.is_ready(node):
            return
        rows = node.query(f"SELECT count(v) FROM tick WHERE time < {START + due}", DATABASE)
        self.asked[node] += 1
        if (count := rows[0]["count"] if rows else 0) != due and self.case.is_ready(node):
            self.wrong.append(f"{node.name} counts {count} of {due} points at {time.strftime('%X')}")


class Case(tls_kit.TlsCase, volume_kit.VolumeCase):
    lapse = Lapse()

    def begin_large(self, spare_nodes=1, servers=1, uses_tls=False, index="inmem"):
        """Returns two owners, whose files are fully compacted but cut differently, and the empty nodes."""
        def with_cache(size):
            return dataclasses.replace(self.settings, extra={"data": {"cache-snapshot-memory-size": size}})

        keys = {"merge-read-rate": str(self.lapse.read_rate), "merge-write-rate": str(self.lapse.write_rate)}
        self.form(dataclasses.replace(kit.QUICK, index=index), keys | volume_kit.REFILLING, servers, uses_tls)
        self.settings = with_cache("1g")
        owners = [self.add(), self.add()]
        self.cluster.create_database(DATABASE, 2)
        for part in range(self.lapse.megabytes // 2):
            owners[0].write(DATABASE, [line.replace("bulk", f"bulk,p={part}") for line in bulk()], consistency="all")
            if part == 1:
                owners[1].flush_shard(1)
        self.settings = with_cache("1k" if self.lapse.flushes_each_second else "25m")
        for node in owners:
            node.flush_shard(1)
            node.stop()
            for path in disk_kit.files_of(node, DATABASE, 1, ".tsm"):
                os.rename(path, path.replace("1.tsm", "4.tsm"))
            node.settings = self.settings
        for node in owners:
            node.start()
        nodes = owners + [self.add() for _ in range(spare_nodes)]
        self.cluster.let_the_leader_see()
        for node in nodes:
            self.wait_readiness(node, "ok")
        return nodes

    def is_ready(self, node):
        return node.alive() and pc.request(self.cluster.leader().http, "GET", f"/data-ready?node={node.tcp}")[0] == 200

    def follow(self, job, owners, elects_at="", watch=lambda task: None):
        """Runs the client until the job has ended. Returns whether `status` has named merge-write-rate meanwhile."""
        client, steps, was_noted, began, shown = Client(self, owners[0]), [], False, time.monotonic(), None
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(client.write)
            try:
                while not (state := self.job(job))["finished"] and not writer.done():
                    self.assertLess(time.monotonic() - began, 2400, state)
                    doing = [(task["step"], task["detail"].split(",")[0]) for task in state["tasks"]]
                    if doing != shown:
                        print(f"{time.monotonic() - began:6.1f} s", shown := doing, flush=True)
                    step = state["tasks"][0]["step"]
                    if step in ("join", "catch-up") and steps.count(step) % 5 == 0 and not was_noted:
                        was_noted = "merge-write-rate" in self.cluster.ctl("status").stdout
                    if step == elects_at and step not in steps:
                        self.cluster.change_leader()
                    steps.append(step)
                    watch(state["tasks"][0])
                    for node in self.cluster.data:
                        client.ask(node)
                    time.sleep(0.5)
            finally:
                client.stopped.set()
            writer.result()
        self.assertEqual(client.wrong, [])
        self.assert_ends(job)
        self.assertNotIn("clear", steps[steps.index("copy"):])
        self.assertEqual(self.owners(), set(owners))
        self.assertGreater(client.asked[owners[0]], 10)
        batches = len(client.acknowledged_at)
        for node in owners:
            pc.wait_for("the last write arrives", lambda node=node: node.count(DATABASE, "tick") == batches)
            (counts,) = node.query("SELECT count(*) FROM m", DATABASE, timeout=120)
            self.assertEqual([counts["count_" + field] for field in "ifbt"], [batches * client.series] * 4)
            self.assertEqual(node.query("SELECT v FROM latest", DATABASE)[0]["v"], batches - 1)
        return was_noted


class BelowHalfTheRate(Case):
    def test_a_move(self):
        source, other, heir = self.begin_large()
        self.assertFalse(self.follow(self.start_move(source, heir), [other, heir]))

    def test_a_database_over_tls(self):
        heirs = self.begin_large(spare_nodes=2, uses_tls=True, index="tsi1")[2:]
        # Each value is merged into two copies.
        self.lapse = Lapse(values_per_second=240)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in heirs))
        self.assertFalse(self.follow(self.start("rebalance"), heirs))

    def test_a_heal_across_an_election(self):
        survivor, dead, heir = self.begin_large(servers=3, uses_tls=True)
        dead.kill()
        self.cluster.wait_down(dead)
        self.assertFalse(self.follow(self.start("heal"), [survivor, heir], elects_at="catch-up"))

    def test_a_refill(self):
        other, emptied = self.begin_large(spare_nodes=0, index="tsi1")
        self.swap(emptied)
        self.assertFalse(self.follow(self.wait_for_job(), [other, emptied]))


class DuringTheRounds(Case):
    lapse = Lapse(flushes_each_second=False)

    def test_a_delete_and_an_overwrite_of_values_that_a_round_has_read(self):
        source, other, heir = self.begin_large()
        job = self.start_move(source, heir)
        pc.wait_for("the upload runs", lambda: is_receiving(heir), 60)
        # A round writes these values last, because it follows the order of the names.
        source.write(DATABASE, [f"zone v=1i {START + n}" for n in range(100)], consistency="all")
        struck = []

        def strike(task):
            if not struck and task["step"] == "copy" and has_merged():
                struck.append(task)
                # The leader would refuse it during the job.
                source.bypassed().query(f"DELETE FROM zone WHERE time >= {START + 50}", DATABASE, timeout=120)
                source.write(DATABASE, [f"zone v=2i {START + n}" for n in range(50)], consistency="all")

        def has_merged():
            return any(map(os.path.getsize, glob.glob(f"{heir.root}/wal/{DATABASE}/*/1/*.wal")))

        self.follow(job, [other, heir], watch=strike)
        self.assertTrue(struck)
        for node in (other, heir):
            self.assertEqual([row["v"] for row in node.query("SELECT v FROM zone", DATABASE)], [2] * 50)


class AboveTheRate(Case):
    lapse = Lapse(values_per_second=1500)

    def test_the_job_ends_and_no_node_reads_the_copy_too_early(self):
        source, other, heir, _ = self.begin_large(spare_nodes=2, servers=3)
        readiness = []
        self.assertTrue(self.follow(self.start_move(source, heir), [other, heir], elects_at="join",
                                    watch=lambda _: readiness.append(self.is_ready(heir))))
        self.assertIn(False, readiness)
        self.wait_readiness(heir, "ok")


class LikeTenGigabytes(Case):
    lapse = Lapse(62, 700_000, 100_000, 10_000, flushes_each_second=False)

    def test_a_move_on_a_gigabit_link(self):
        source, other, heir = self.begin_large()
        self.assertFalse(self.follow(self.start_move(source, heir), [other, heir]))


if __name__ == "__main__":
    scenario.main()
