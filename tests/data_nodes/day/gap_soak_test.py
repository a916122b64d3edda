# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Random failures, with an operator who only restarts nodes and frees space; and reboots that need no repair.

ALMANAC_SEED repeats a run's faults, and ALMANAC_FAULTS sets their number.
"""
import contextlib
import os
import random
import time
from collections import Counter

import disk_kit
import gap_kit
import scenario
from gap_kit import SECOND
from scenario import data_node, pc
from status_kit import codes, status, wait_status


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

    def write_and_delete(self):
        """A delete fails while a node is down. The node that runs it has then lost those points for good."""
        running = [node for node in self.cluster.data if node.alive()]
        asker = self.random.choice(running)
        with contextlib.suppress(data_node.RequestError, OSError):
            asker.write("scratch", [f"m,s={n} v=1i {time.time_ns()}" for n in range(20)])
        owners = [node for node in self.cluster.shards("scratch")[self.scratch] if node in running]
        before = {node: own_points(node, "scratch", self.scratch) for node in owners}
        with contextlib.suppress(data_node.RequestError):
            asker.query("DELETE FROM m", "scratch")
        for node in owners:
            self.deleted |= {(node, place) for place in before[node] - own_points(node, "scratch", self.scratch)}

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
        self.random, self.deleted = random.Random(seed), set()
        nodes = self.begin(3, servers=3)
        nodes[0].query("CREATE DATABASE scratch WITH REPLICATION 2 SHARD DURATION 520w NAME rp")
        nodes[0].write("scratch", "first v=1i", consistency="all")
        (self.scratch,) = self.cluster.shards("scratch")
        faults = [self.cut, self.kill, self.fill_disk, self.elect] * int(os.environ.get("ALMANAC_FAULTS", "12"))
        faults = faults[:len(faults) // 4]
        self.random.shuffle(faults)
        with self.begin_oracle():
            time.sleep(20)
            for fault in faults:
                node = self.holder() if self.random.random() < 0.5 else self.random.choice(nodes)
                print(time.strftime("%X"), fault.__name__, node.name, flush=True)
                fault(node)
                self.wait_ready()
                self.write_and_delete()
                time.sleep(self.random.uniform(0, 20))
            self.wait_results_equal(time.time_ns() + 20 * SECOND, 400, allows_zeros=True)
        pc.wait_for("the replicas are equal", lambda: self.are_equal(*nodes[:2]), 60, 2)
        self.assertEqual(nodes[2].count("db"), self.oracle.count("db"))
        first, second = self.cluster.shards("scratch")[self.scratch]
        held = {(node, place) for node in (first, second) for place in own_points(node, "scratch", self.scratch)}
        self.assertGreater(len(self.deleted), 0)
        self.assertEqual(held & self.deleted, set())
        print([event["detail"] for event in self.events("shard.fill")], codes(status(self.cluster)))
        are_equal = own_points(first, "scratch", self.scratch) == own_points(second, "scratch", self.scratch)
        wait_status(self.cluster, "ok, or it says why not",
                    lambda found: (found["verdict"] == "ok") == are_equal, 400, 2)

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
