# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Handoff keeps no order among its senders. A returned node still ends with the later value, or status says so."""
import contextlib
import dataclasses
import subprocess
import time

import gap_kit
import scenario
from scenario import data_node, pc
from status_kit import codes, wait_status

POINTS = 60


@contextlib.contextmanager
def dropping_large_writes(node):
    """Small requests still reach the node, so the leader sees no absence."""
    rule = f"meta l4proto tcp ct original proto-dst {node.tcp.split(':')[1]} meta length > 9000 drop"
    subprocess.run(["nft", "-f", "-"], text=True, check=True, timeout=60,
                   input=f"table ip large {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}")
    try:
        yield
    finally:
        subprocess.run(["nft", "delete", "table", "ip", "large"], check=True, timeout=60)


class HandoffOrder(gap_kit.GapCase):
    def begin_with_three_owners(self, servers=1, **more):
        nodes = self.begin(3, servers, {"move-grace": "5s"}, has_small_disks=False, **more)
        nodes[0].query("CREATE DATABASE three WITH REPLICATION 3 SHARD DURATION 520w NAME rp")
        self.time = time.time_ns() - 600 * gap_kit.SECOND
        nodes[0].write("three", self.lines(1), consistency="all")
        (self.shard,) = self.cluster.shards("three")
        return nodes

    def lines(self, value, numbers=range(POINTS)):
        return [f"m,s=a\\ {number % 4} v={value}i {self.time + number}" for number in numbers]

    def overwrite(self, one, other):
        """Each queue has the older value of half of the points. That of `one` begins with a large write."""
        one.write("three", f'pad t="{"x" * 60000}" {self.time}', consistency="quorum")
        for value, nodes in ((300, (one, other)), (310, (other, one))):
            for parity, node in enumerate(nodes):
                node.write("three", self.lines(value, range(parity, POINTS, 2)), consistency="quorum")

    def values_on(self, node):
        by_time = sorted(node.read_shard("three", self.shard).items(), key=lambda each: each[0][2])
        return [value for (series, _, _), value in by_time if series != b"pad"]

    def wait_values(self, node, values):
        def has_them():
            if (found := self.values_on(node)) != values:
                raise ValueError(found, self.cluster.ctl("status").stdout)
            return True
        pc.wait_for(f"{node.name} has the values", has_them, 120, 1)

    def start_with_old_values(self, node):
        """The queue of `one` arrives last. Two queues that arrive together can keep the order by chance."""
        with dropping_large_writes(node):
            node.start()
            pc.wait_for("the first queue has arrived", lambda: self.values_on(node).count(310) == POINTS // 2, 60, 0.2)

    def wait_half_old(self, node):
        pc.wait_for("both queues have arrived", lambda: self.values_on(node) == [300, 310] * (POINTS // 2), 60, 0.2)

    def test_a_stopped_owner_gets_the_later_values_despite_an_election(self):
        one, other, absent = self.begin_with_three_owners(
            3, uses_tls=True, settings=dataclasses.replace(gap_kit.SETTINGS, index="tsi1"))
        self.cluster.must("maintenance", "start", absent.tcp)
        absent.stop()
        self.overwrite(one, other)
        self.start_with_old_values(absent)
        self.wait_half_old(absent)
        leader = self.cluster.leader()
        leader.kill()
        leader.start()
        self.cluster.must("maintenance", "end", absent.tcp, "-wait", "2m")
        self.wait_values(absent, [310] * POINTS)
        self.assertEqual([self.values_on(one), self.values_on(other)], [[310] * POINTS] * 2)
        pc.wait_for("the event", lambda: self.events("shard.fill"), 30)
        self.assertEqual([event["detail"].split(" from ")[0] for event in self.events("shard.fill")],
                         ["copied 30 later values"])
        self.wait_ok()

    def test_a_conflict_on_a_point_that_handoff_has_not_delivered_is_only_reported(self):
        one, other, absent = self.begin_with_three_owners()
        extra = f"m,s=extra v=1i {self.time + 1}"
        one.write("three", extra, consistency="all")
        absent.write_shard("three", self.shard, [extra.replace("v=1i", "v=7i")])
        absent.kill()
        self.overwrite(one, other)
        self.start_with_old_values(absent)
        wait_status(self.cluster, "the conflict is reported", lambda found: "replicas-conflict" in codes(found), 180, 1)
        self.assertEqual(sorted(self.values_on(absent)), [7] + [310] * POINTS)

    def test_an_owner_that_was_owed_handoff_itself_does_not_win(self):
        one, other, absent = self.begin_with_three_owners(settings=data_node.Settings())
        absent.kill()
        self.cluster.let_the_leader_see()
        self.overwrite(one, other)
        with dropping_large_writes(other):
            one.write("three", self.lines(1, range(POINTS, 2000)))
            queue = (self.cluster.node_id(other), self.shard)
            pc.wait_for("the write is queued", lambda: queue in one.handoff_queues(), 60)
        self.start_with_old_values(absent)
        wait_status(self.cluster, "the conflict is reported", lambda found: "replicas-conflict" in codes(found), 180, 1)
        self.assertEqual((self.values_on(absent).count(300), self.values_on(one).count(300)), (POINTS // 2, 0))


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()
