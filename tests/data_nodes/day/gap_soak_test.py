# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Random failures, with an operator who only restarts nodes and frees space; and reboots that need no repair.

Deletes of every form run before, during and after each failure, with backfills into their ranges. They name current
points, which the automatic fills could bring back.

ALMANAC_SEED repeats a run's faults, and ALMANAC_FAULTS sets their number.
"""
import concurrent.futures
import os
import random
import time
from collections import Counter

import delete_kit
import disk_kit
import gap_kit
import scenario
from gap_kit import SECOND
from scenario import pc
from status_kit import codes, status


def own_points(node, database, shard):
    return {place for place in node.read_shard(database, shard) if place[0].split(b",")[0] == b"m"}


class Soak(gap_kit.GapCase):
    def cut(self, node):
        server = self.cluster.nodes[self.cluster.data.index(node)]
        with self.off(node):
            server.kill()
            self.write_and_delete()
            time.sleep(self.random.uniform(gap_kit.LEAD, 25))
        server.start()
        node.start()

    def kill(self, node):
        disk_kit.restart(node, lambda: (self.write_and_delete(), time.sleep(gap_kit.LEAD)))

    def fill_disk(self, node):
        disk_kit.fill(node)
        time.sleep(self.random.uniform(10, 36))
        disk_kit.free(node)
        disk_kit.restart(node, lambda: time.sleep(gap_kit.LEAD))

    def elect(self, _):
        leader = self.cluster.leader()
        leader.kill()
        self.write_and_delete()
        leader.start()

    def write(self, node, places, consistency):
        self.scratch.write(node, places, consistency)
        for place in places:
            self.oracle.write("scratch", place.line(self.scratch.points[place]), policy=place.policy)

    def write_current_points(self, node, consistency):
        generator, now = self.scratch.generator, time.time_ns()
        generator.times = [now - number * SECOND for number in range(6)]
        self.write(node, generator.places(12), consistency)
        generator.times = sorted({place.time for place in self.scratch.points})[-30:]

    def delete(self, node, statement):
        outcome, named = self.scratch.delete(node, statement)
        if outcome == "done":
            self.assertEqual(delete_kit.run(self.oracle, statement, "scratch")[0], "done")
        return outcome, named

    def write_and_delete(self):
        """While a node is down, the statement is refused."""
        if self.struck.result()[0] == "unanswered":
            return  # That statement may still run, and race with a write.
        asker = self.random.choice([node for node in self.cluster.data if node.alive()])
        self.write_current_points(asker, "one")
        self.delete(asker, self.scratch.statement())

    def delete_and_backfill(self):
        """The delete in `db` must keep no fill and no recomputation from its other measurements."""
        asker = self.random.choice(self.cluster.data)
        unrelated = self.random.choice(("DELETE FROM first WHERE time < now()", "DROP MEASUREMENT first"))
        pc.wait_for("a delete succeeds", lambda: not asker.query(unrelated, "db", timeout=pc.patiently(60)), 120, 1)
        for _ in range(3):
            statement = self.scratch.statement()
            (named,) = pc.wait_for("a delete succeeds", lambda: [
                named for outcome, named in [self.delete(asker, statement)] if outcome == "done"], 120, 1)
            self.write(asker, self.scratch.backfill(named), "all")
            self.write_current_points(asker, "all")

    def is_scratch_right(self):
        right = delete_kit.points_on(self.oracle, "scratch")
        self.assertEqual(right, self.scratch.points)
        copies = {node.name: delete_kit.points_on(node, "scratch", self.cluster.node_id(node))
                  for node in self.cluster.data}
        if problem := self.scratch.differences(copies):
            raise ValueError(self.scratch.report(problem))
        return True

    def wait_ready(self):
        pc.wait_for("every node is ready", lambda: set(map(self.readiness, self.cluster.data)) == {"ok"}, 180, 1)

    def are_equal(self, *owners):
        points = [own_points(node, "db", 1) for node in owners]
        for node, own, other in zip(owners, points, reversed(points), strict=True):
            if lacked := Counter(time.strftime("%X", time.localtime(at // SECOND)) for _, _, at in other - own):
                fills = [(event["time"], event["detail"]) for event in self.events("shard.fill")]
                raise ValueError(f"{node.name} lacks {sorted(lacked.items())}; {fills}; {codes(status(self.cluster))}")
        return True

    def test_failures_leave_no_trace(self):
        seed = int(os.environ.get("ALMANAC_SEED") or random.randrange(10**6))
        print("seed", seed)
        self.random, self.scratch = random.Random(seed), delete_kit.Database("scratch", seed)
        nodes = self.begin(3, servers=3)
        delete_kit.wait_driven(self.cluster)
        faults = [self.cut, self.kill, self.fill_disk, self.elect] * int(os.environ.get("ALMANAC_FAULTS", "12"))
        faults = faults[:len(faults) // 4]
        self.random.shuffle(faults)
        with self.begin_oracle(), concurrent.futures.ThreadPoolExecutor(1) as pool:
            for node in (nodes[0], self.oracle):
                self.scratch.create(node)
            self.write_current_points(nodes[0], "all")
            time.sleep(20)
            for fault in faults:
                node = self.holder() if self.random.random() < 0.5 else self.random.choice(nodes)
                print(time.strftime("%X"), fault.__name__, node.name, flush=True)
                self.struck = pool.submit(self.delete, self.random.choice(nodes), self.scratch.statement())
                time.sleep(self.random.uniform(0, 0.2))
                fault(node)
                self.struck.result()
                self.wait_ready()
                self.delete_and_backfill()
                time.sleep(self.random.uniform(0, 20))
            self.wait_results_equal(time.time_ns() + 20 * SECOND, 400, allows_zeros=True)
        self.assertEqual(nodes[2].count("db"), self.oracle.count("db"))
        pc.wait_for("the deletes have left the oracle's points", self.is_scratch_right, 60, 2)
        print([event["detail"] for event in self.events("shard.fill")], dict(self.scratch.counts))
        self.assertGreater(self.scratch.counts["values deleted"], 0)
        self.check_the_end(nodes)

    def check_the_end(self, nodes):
        pc.wait_for("the replicas are equal", lambda: self.are_equal(*nodes[:2]), 60, 2)
        self.wait_ok(400)

    def test_planned_reboots_start_no_repair(self):
        nodes = self.begin(3, servers=3)
        with self.begin_oracle():
            time.sleep(20)
            for number in range(int(os.environ.get("ALMANAC_REBOOTS", "20"))):
                node = nodes[number % 3]
                self.cluster.must("maintenance", "start", node.tcp, "-wait", "3m")
                node.stop()
                node.gateway.stop()
                node.start()
                self.cluster.must("maintenance", "end", node.tcp, "-wait", "3m")
            self.wait_results_equal(time.time_ns() + 30 * SECOND, allows_zeros=True)
        self.wait_ok()
        self.assertEqual([self.events(action) for action in ("shard.fill", "continuous-query.recomputed")], [[], []])


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()
