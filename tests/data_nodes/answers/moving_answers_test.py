# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Queries through every ready node stay right while a job changes the owners of a database.

Real nodes are compared with a single node. The fake can only count, so the test also checks the owners themselves.
"""
import collections
import concurrent.futures
import contextlib
import time

import answers_kit
import disk_kit
import gateway_kit
import operator_kit as kit
import scenario
import volume_kit
from job_kit import DATABASE, SLOW, bulk, lines
from scenario import DAY, START, data_node, pc

GROUPS = 8
POINTS = 40


class Case(volume_kit.VolumeCase):
    def begin_together(self, keys=None):
        """Four data nodes. The first two have the database."""
        self.cluster = self.enterContext(kit.Cluster(3, {"move-grace": "2s", **(keys or {})})).form()
        nodes = self.cluster.join_data(4, kit.QUICK)
        self.cluster.create_database(DATABASE)
        self.choose_homes(*nodes[:2])
        self.judge = answers_kit.Judge(self.cluster, self.enterContext(answers_kit.single_node()))
        self.write_groups(GROUPS)
        return nodes

    def write_groups(self, count):
        self.days, self.points, self.wrong = 0, 0, collections.Counter()
        self.asked_during = set()
        for _ in range(count):
            self.write_new_group()
        self.cluster.let_the_leader_see()

    def choose_homes(self, *nodes):
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in nodes))

    def write_new_group(self, consistency="all"):
        self.judge.write(lines(range(POINTS), self.days), consistency)
        if scenario.REAL:
            self.judge.write_batch(START + self.days * DAY, consistency)
        self.days += 1
        self.points += POINTS
        self.wait_for_metadata()

    def wait_for_metadata(self):
        self.cluster.create_database(f"marker{time.monotonic_ns()}")

    def delete_points(self):
        for node in (self.judge.single.data[0], self.judge.members()[0]):
            scenario.delete(node, "DELETE FROM m WHERE s = '3'", DATABASE)
        self.points = self.judge.single.data[0].count(DATABASE)

    def owner_sets(self):
        """The running owners of each shard, from the oldest group to the newest."""
        return [frozenset(node for node in owners if node.alive()) for owners in self.cluster.shards(DATABASE).values()]

    def check_owners(self):
        self.assertEqual(len(set(self.owner_sets())), 1, "the database is split")

    def ask(self):
        """One round of queries through the nodes that are ready."""
        self.check_owners()
        leader = self.cluster.leader()
        ready = [node for node in self.judge.members()
                 if pc.request(leader.http, "GET", f"/data-ready?node={node.tcp}")[0] == 200]
        if ready:
            self.asked_during.update(job["id"] for job in self.jobs() if not job["finished"])
        for node in ready:
            self.judge.asked += 1
            if (count := node.count(DATABASE)) != self.points:
                self.wrong[f"{node.name} counts {count} of {self.points} points"] += 1
        if scenario.REAL:
            self.wrong += self.judge.differences(answers_kit.SELECTIVE, 1, ready)

    def ask_until(self, what, holds):
        deadline = time.monotonic() + pc.patiently(240)
        while not holds():
            self.assertLess(time.monotonic(), deadline, f"{what}: {self.jobs()}")
            self.ask()

    def has_joined(self, node):
        return node in self.owner_sets()[0]

    @contextlib.contextmanager
    def paused(self, job, when=lambda: True):
        """Asks until the job has come so far, and holds it there, so that it cannot end during the block."""
        def pause():
            pc.wait_for(f"job {job} is ready for its pause", lambda: len(self.jobs()) >= job and when(), 240, 0.05)
            self.cluster.must("jobs", "pause", str(job))
        # Another thread watches, because one round of queries can outlast the job.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pausing = pool.submit(pause)
            self.ask_until(f"job {job} is paused", pausing.done)
            pausing.result()
        yield
        self.ask()
        self.cluster.must("jobs", "resume", str(job))

    def paused_while_copying(self, job):
        return self.paused(job, lambda: self.job(job)["percent"] > 0)

    def ask_to_the_end(self, job, owners=None, state="done"):
        self.ask_until(f"job {job} ends", lambda: self.job(job)["finished"])
        self.assertIn(job, self.asked_during, "no query ran during the job")
        self.ask()
        print(f"job {job}: {self.wrong.total()} of {self.judge.asked} answers were wrong so far", flush=True)
        self.assertEqual(self.job(job)["state"], state, self.job(job))
        self.assertEqual(self.wrong, {})
        if owners is not None:
            self.assertEqual(set(self.owner_sets()), {frozenset(owners)})

    def disturb_before_the_join(self, job):
        """The job is paused, because a destination lacks the newest writes for a moment after its join."""
        with self.paused_while_copying(job):
            self.write_new_group()
            self.delete_points()


class Moves(Case):
    def test_a_rebalance_that_changes_both_homes(self):
        first, second, third, fourth = self.begin_together()
        self.choose_homes(third, fourth)
        job = self.start("rebalance")
        self.disturb_before_the_join(job)
        with self.paused(job, lambda: self.has_joined(third)):
            self.write_new_group()
            self.cluster.change_leader()
        self.ask_to_the_end(job, (third, fourth))
        for node in (first, second):
            self.assertEqual(node.shards().keys() & self.cluster.shards(DATABASE), set())

    def test_a_cancelled_rebalance(self):
        first, second, third, fourth = self.begin_together({"move-grace": "5s"})
        self.choose_homes(third, fourth)
        for has_joined in (False, True):
            job = self.start("rebalance")
            if has_joined:
                with self.paused(job, lambda: self.has_joined(third)):
                    self.write_new_group()
            else:
                with self.paused_while_copying(job):
                    self.ask()
            self.cluster.must("jobs", "cancel", str(job))
            self.ask_to_the_end(job, (first, second), "cancelled")

    def test_a_drain(self):
        first, second, *_ = self.begin_together()
        job = self.start("drain", first.tcp)
        (heir,) = (node for node in self.cluster.data if node.tcp == self.job(job)["tasks"][0]["dest"])
        self.disturb_before_the_join(job)
        self.cluster.change_leader()
        self.ask_until(f"{heir.name} joins", lambda: self.has_joined(heir))
        self.write_new_group()
        self.ask_to_the_end(job, (second, heir))

    def test_a_changed_replication_factor(self):
        first, second, third, _ = self.begin_together()
        for factor, owners in ((3, (first, second, third)), (2, (first, second))):
            self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=factor)
            job = self.start("rebalance")
            if factor == 3:
                self.disturb_before_the_join(job)
            else:
                with self.paused(job):
                    self.write_new_group()
            self.ask_to_the_end(job, owners)

    def test_a_heal(self):
        first, second, *_ = self.begin_together()
        second.kill()
        self.cluster.wait_down(second)
        job = self.start("heal")
        (heir,) = (node for node in self.cluster.data if node.tcp == self.job(job)["tasks"][0]["dest"])
        with self.paused(job, lambda: self.has_joined(heir)):
            self.write_new_group("one")
            self.cluster.change_leader()
        self.ask_to_the_end(job, (first, heir))


class Refills(Case):
    def check_owners(self):
        counts = [len(owners) for owners in self.owner_sets()]
        self.assertEqual(counts, sorted(counts), "an older group has joined before a newer one")

    def test_an_emptied_home(self):
        first, second, *_ = self.begin_together()
        disk_kit.restart(second, second.wipe)
        job = self.wait_for_job()
        self.cluster.must("jobs", "pause", str(job))
        self.wait_for_metadata()
        self.write_new_group()
        self.ask()
        self.cluster.must("jobs", "resume", str(job))
        self.cluster.change_leader()
        self.ask_to_the_end(job, (first, second))


class Spread(Case, gateway_kit.GatewayCase):
    def check_owners(self):
        self.assert_split()

    def drain_and_rebalance(self, layout):
        nodes = self.begin_spread(layout, 3)
        self.write_groups(4)
        job = self.start("drain", nodes[0].tcp)
        with self.paused_while_copying(job):
            self.write_new_group()
        self.cluster.change_leader()
        self.ask_to_the_end(job)
        self.assertEqual(self.cluster.owned_by(nodes[0]), set())
        self.delete_points()
        self.cluster.must("drain", "-cancel", nodes[0].tcp)
        self.ask_to_the_end(self.start("rebalance"))
        self.assertNotEqual(self.cluster.owned_by(nodes[0]), set())
        return nodes

    def check_one_replica(self, layout):
        self.drain_and_rebalance(layout)
        self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=2)
        self.ask_to_the_end(self.start("rebalance"))
        self.assertEqual({len(owners) for owners in self.owner_sets()}, {2})

    def check_two_replicas(self, layout):
        _, emptied, dead, _ = self.drain_and_rebalance(layout)
        self.cluster.let_the_leader_see()
        job = len(self.jobs()) + 1
        disk_kit.restart(emptied, emptied.wipe)
        with self.paused(job):
            self.cluster.change_leader()
        self.ask_to_the_end(job)
        self.wait_all_fit()
        dead.kill()
        self.cluster.wait_down(dead)
        self.ask_to_the_end(self.start("heal"))
        self.assertEqual({len(owners) for owners in self.owner_sets()}, {2})

    def test_one_replica(self):
        self.check_one_replica(gateway_kit.ONE_PLAIN)

    def test_one_replica_and_tls(self):
        self.check_one_replica(gateway_kit.ONE_TLS)

    def test_two_replicas(self):
        self.check_two_replicas(gateway_kit.TWO_PLAIN)

    def test_two_replicas_and_tls(self):
        self.check_two_replicas(gateway_kit.TWO_TLS)


class LastOwners(volume_kit.VolumeCase):
    """A gateway refuses a copy that is being filled, and its verdict is a moment older than the asker's metadata.
    After a refusal, the asker needs another owner for each shard of its request. So one shard must join the
    destination in the same moment in which another leaves the source, and a query must read both."""

    SHARDS = 24

    def test_no_count_fails_when_the_source_leaves(self):
        if not scenario.REAL:
            self.skipTest("the fake counts no range of time")
        (first,) = self.begin(1, {"move-grace": "2s", "concurrent-shards": "2", **SLOW})
        self.cluster.spread()
        for day in range(self.SHARDS):
            first.write(DATABASE, [*bulk(day)[:30], *(f"counted v=1i {START + day * DAY + n}" for n in range(POINTS))])
        second, self.asker = self.add(), self.add()
        self.cluster.let_the_leader_see()
        self.cluster.must("drain", self.asker.tcp, "-y")  # It gets no shard.
        self.asked, self.wrong = 0, []
        for source, destination in ((first, second), (second, first)):
            job, refused = self.start("drain", source.tcp), set()
            while not self.job(job)["finished"]:
                self.count_shards_of(source)
                refused.add(destination.gateway.metrics()["shards_behind"])
            self.assert_ends(job)
            self.assertGreater(max(refused), 0, "no verdict has named a copy")
            self.cluster.must("drain", "-cancel", source.tcp)
        refusals = {node.name: self.refusals(node) for node in self.cluster.data}
        print(f"{len(self.wrong)} of {self.asked} counts were wrong; refusals: {refusals}", *self.wrong, sep="\n")
        self.assertEqual(len(self.wrong), 0)

    def refusals(self, node):
        return {name.split('"')[1]: int(count) for name, count in node.gateway.metrics().items()
                if name.startswith("refusals_total") and count}

    def owners_by_day(self):
        return [owners for _, owners in sorted(self.cluster.shards(DATABASE).items())]

    def count_shards_of(self, source):
        """Omits the shards that have moved, because the destination refuses no request with one of those."""
        days = [day for day, owners in enumerate(self.owners_by_day()) if source in owners] or range(self.SHARDS)
        span = range(days[0], days[-1] + 1)
        statement = (f"SELECT count(v) FROM counted WHERE time >= {START + span.start * DAY} "
                     f"AND time < {START + span.stop * DAY}")
        for node in (*self.cluster.data, *[self.asker] * 9):
            self.asked += 1
            try:
                got = sum(row["count"] for row in node.query(statement, DATABASE))
            except data_node.RequestError as error:
                got = [error.message, *(f"{each.name} has refused {self.refusals(each)}"
                                        for each in self.cluster.data if each.tcp in error.message)]
            if got != len(span) * POINTS:
                owners = ["+".join(owner.name for owner in each) for each in self.owners_by_day()[span.start:span.stop]]
                self.wrong.append(f"{node.name}: {got}; the owners: {' '.join(owners)}")


class OldVolumes(Case):
    def test_heal_makes_the_database_whole(self):
        first, second, third, _ = self.begin_together(volume_kit.NO_REFILL)
        volume = self.swap(second, None)
        self.wait_readiness(second, "incomplete")
        self.assert_ends(self.start("heal"))
        # This empties every shard, and the newest group gets another owner, as if the home had been away.
        scenario.delete(first, "DELETE FROM m", DATABASE)
        for name in {"net", *(f"new{batch + 1}" for batch in range(self.judge.batches))}:
            scenario.delete(first, f"DELETE FROM {name}", DATABASE)
        self.choose_homes(first, third)
        self.write_new_group()
        self.choose_homes(first, second)
        self.cluster.let_the_leader_see()
        self.swap(second, volume)
        self.wait_readiness(second, "incomplete")
        self.tasks(self.start("heal"), 120)
        self.cluster.wait_for_count(DATABASE, POINTS, pc.Exactly(5))
        self.assert_ends(self.start("strays", "delete", second.tcp))
        self.assert_ends(self.start("heal"))
        self.assertEqual(set(self.owner_sets()), {frozenset((first, second))})
        self.cluster.wait_for_count(DATABASE, POINTS, pc.Exactly(5))


class Costs(volume_kit.VolumeCase):
    def test_the_metadata_changes_equally_often_for_few_and_many_shards(self):
        self.cluster = self.enterContext(kit.Cluster(1)).form()
        source, destination = self.cluster.join_data(2, kit.QUICK)
        changes = []
        for groups in (3, 30):
            name = f"db{groups}"
            self.cluster.create_database(name, 1)
            self.cluster.must("placement", "together", "-db", name, "-on", source.tcp)
            source.write(name, [line for day in range(groups) for line in lines(range(POINTS), day)])
            self.cluster.must("placement", "together", "-db", name, "-on", destination.tcp)
            self.cluster.let_the_leader_see()
            before = self.cluster.metadata()["Index"]
            self.assert_ends(self.start("rebalance", "-db", name), seconds=200)
            changes.append(self.cluster.metadata()["Index"] - before)
            self.cluster.wait_for_count(name, groups * POINTS)
        self.assertEqual(changes, [6, 6])


if __name__ == "__main__":
    scenario.main()
