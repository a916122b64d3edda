#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous queries through reboots and crashes. With real nodes, every stored result is checked."""
import dataclasses
import datetime
import http.client
import re
import sys
import threading
import time
import unittest

import downsample_kit
import operator_kit as kit
import scenario
from downsample_kit import INTERVAL
from maintenance_test import run
from scenario import data_node, pc

#: A real node's own pace for the lease, and a handoff that arrives only seconds after a node's start.
SETTINGS = dataclasses.replace(kit.QUICK, continuous_query_interval="1s", quick_handoff=False,
                               extra={"hinted-handoff": {"retry-max-interval": "10s"}})


class ContinuousQueries(unittest.TestCase):
    def begin(self, count, servers=1, owners=0):
        """Returns `count` nodes, the first of which has the lease. With `owners`, further nodes own all shards."""
        cluster = self.cluster = self.enterContext(kit.Cluster(servers))
        cluster.form()
        pc.wait_for("the placement is stored", lambda: not cluster.ctl("placement", "together").returncode, 30, 0.5)
        self.serving = cluster.join_data(owners or count, SETTINGS)
        cluster.create_database("db", len(self.serving))
        self.serving[0].write("db", downsample_kit.line(), consistency="all")
        nodes = cluster.join_data(count, SETTINGS) if owners else self.serving
        cluster.let_the_leader_see()
        target = f"/lease?name=continuous_querier&nodeid={cluster.node_id(nodes[0])}"
        self.assertEqual(pc.request(cluster.leader().http, "GET", target)[0], 200)
        ending = threading.Event()
        writer = threading.Thread(target=self.write, args=(ending,))
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ending.set)
        self.serving[0].query(downsample_kit.create_statement("rp"))
        self.assertTrue(data_node.continuous_query_runners(cluster.data, 30))
        self.start = downsample_kit.next_boundary()
        self.serving = list(cluster.data)
        return list(nodes)

    def write(self, ending):
        while not ending.wait(0.1):
            for node in self.serving[:1]:
                try:
                    node.write("db", downsample_kit.line())
                except (OSError, http.client.HTTPException, ValueError) as error:
                    print(f"a write failed: {error!r}", file=sys.stderr)

    def holder(self):
        (lease,) = self.cluster.leader().get_json("/leases")["leases"]
        return next(node for node in self.cluster.data if self.cluster.node_id(node) == lease["owner"])

    def gaps(self):
        """The start of each recorded gap, in nanoseconds."""
        times = re.findall(r"continuous-query.gap .* since (\S{19})", self.cluster.must("events"))
        return [int(datetime.datetime.fromisoformat(text + "+00:00").timestamp()) * 10**9 for text in times]

    def maintain(self, action, node, **options):
        done = run(self.cluster, action, node, **{"wait": "90s", **options})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def reboot(self, node, meanwhile=lambda: time.sleep(12)):
        self.serving = [each for each in self.serving if each is not node]
        self.assertNotIn("leave a gap", self.maintain("start", node))
        self.assertIsNot(self.holder(), node)
        node.stop()
        meanwhile()
        node.start(wait=False)
        self.maintain("end", node)
        self.serving = [*self.serving, node]

    def bad_intervals(self):
        """Waits until the queries have run past the present."""
        end = downsample_kit.next_boundary()
        time.sleep((end - time.time_ns()) / 10**9)
        for _ in range(2):
            self.assertEqual(len(data_node.continuous_query_runners(self.serving, 30)), 1)
        if not scenario.REAL:
            return {}
        bad = downsample_kit.bad_intervals(
            lambda statement: [(row["time"], row["count"]) for row in self.serving[0].query(statement, "db")],
            self.start, end)
        print(f"{len(bad)} of {(end - self.start) // INTERVAL} intervals are bad", file=sys.stderr)
        return bad

    def test_two_nodes_take_turns(self):
        nodes = self.begin(2)
        for node in nodes * 2:
            self.reboot(node)
        self.assertEqual((self.bad_intervals(), self.gaps()), ({}, []))

    def test_a_holder_without_the_shards_pauses_while_an_owner_reboots(self):
        (outsider,) = self.begin(1, servers=3, owners=2)
        first, second = self.cluster.data[:2]

        def is_paused():
            self.assertEqual(data_node.continuous_query_runners(self.serving, 8), [])
            self.cluster.must("transfer-leader")
            self.assertEqual(data_node.continuous_query_runners(self.serving, 8), [])
        for node in (first, second):
            self.reboot(node, is_paused)
            self.assertIs(self.holder(), outsider)
        self.reboot(outsider)
        self.assertEqual((self.bad_intervals(), self.gaps()), ({}, []))

    def test_a_crash_of_the_holder_costs_at_most_one_interval_which_can_be_recomputed(self):
        nodes = self.begin(2)
        holder = self.holder()
        self.serving = [node for node in nodes if node is not holder]
        # The crash comes just before an interval ends.
        time.sleep((downsample_kit.next_boundary() + INTERVAL - time.time_ns()) / 10**9 - 0.2)
        crashed = time.time_ns()
        holder.kill()
        pc.wait_for("the other node takes over", lambda: self.holder() is not holder, 20, 0.2)
        holder.start()
        self.maintain("end", holder)
        self.assertLessEqual(len(self.bad_intervals()), 1)
        (gap,) = self.gaps()
        self.assertTrue(crashed - 10 * 10**9 < gap <= crashed, (gap, crashed))
        self.recompute(gap)

    def recompute(self, gap):
        """As docs/maintenance.md says."""
        if scenario.REAL:
            start, end = (gap // INTERVAL - 1) * INTERVAL, time.time_ns() // INTERVAL * INTERVAL
            where = f"WHERE time >= {start} AND time < {end} "
            self.serving[0].query(downsample_kit.SELECT.format(policy="rp", where=where), "db")
            self.assertEqual(self.bad_intervals(), {})

    def test_a_lone_node_stops_with_a_warning_and_its_gap_is_recorded(self):
        (node,) = self.begin(1)
        done = run(self.cluster, "start", node, "-force", wait="20s")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("no ready node asks to take over; its stop can leave a gap", done.stderr)
        time.sleep(6)
        stopped, self.serving = time.time_ns(), []
        node.stop()
        time.sleep(10)
        self.serving = [node.start()]
        self.maintain("end", node)
        (gap,) = pc.wait_for("the gap is recorded", self.gaps, 20, 0.5)
        self.assertTrue(stopped - 10 * 10**9 < gap <= stopped + 10**9, (gap, stopped))
        self.assertEqual(bool(self.bad_intervals()), bool(scenario.REAL))
        self.recompute(gap)

    def test_a_handover_that_does_not_end_delays_the_stop_by_a_minute(self):
        """The test asks once in the name of a node that does not ask by itself."""
        (node,) = self.begin(1)
        (idle,) = self.cluster.join_data(1, dataclasses.replace(SETTINGS, continuous_query_interval="1h"))
        target = f"/lease?name=continuous_querier&nodeid={self.cluster.node_id(idle)}"
        self.maintain("end", idle)
        self.assertEqual(pc.request(self.cluster.leader().http, "GET", target)[0], 409)
        began = time.monotonic()
        done = run(self.cluster, "start", node, "-force", wait="100s")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("has not handed over the continuous queries", done.stdout + done.stderr)
        self.assertIn("its stop can leave a gap", done.stderr)
        self.assertGreater(time.monotonic() - began, 50)


if __name__ == "__main__":
    scenario.main()
