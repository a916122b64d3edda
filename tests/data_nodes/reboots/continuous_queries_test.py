#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous queries through reboots and crashes. With real nodes, every stored result is checked."""
import dataclasses
import time

import downsample_kit
import operator_kit as kit
import scenario
from downsample_kit import INTERVAL
from maintenance_test import run
from querier_kit import SETTINGS, QuerierCase
from scenario import data_node, pc


class ContinuousQueries(QuerierCase):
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

    def test_a_crash_of_the_holder_costs_at_most_one_interval_which_the_leader_recomputes(self):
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
        self.wait_recomputed(time.time_ns() // INTERVAL * INTERVAL)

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
        if scenario.REAL:  # With a lone node, the operator decides, as docs/maintenance.md says.
            pc.wait_for("the gap is recorded", lambda: self.cluster.leader().get_json("/recompute")["gaps"], 30)
            self.cluster.must("recompute", "-force")
            self.assertEqual(self.bad_intervals(), {})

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

    def test_a_handover_waits_for_nodes_that_ask_every_30_seconds(self):
        self.begin(2, settings=dataclasses.replace(SETTINGS, continuous_query_interval="30s"))
        holder = self.holder()
        self.serving.remove(holder)
        self.assertNotIn("leave a gap", self.maintain("start", holder, wait="5m"))
        holder.stop()
        self.assertEqual((self.bad_intervals(), self.gaps()), ({}, []))

    def test_a_holder_without_its_gateway_postpones_its_runs(self):
        holder, other = self.begin(2)
        self.serving = [other]
        holder.gateway.kill()
        time.sleep(30)
        holder.gateway.start()
        self.maintain("end", holder)
        self.serving = [other, holder]
        self.assertEqual((self.bad_intervals(), self.gaps()), ({}, []))

    def test_a_drained_holder_is_removed_without_a_gap(self):
        (holder,) = self.begin(1, owners=3)
        self.serving.remove(holder)
        self.cluster.must("drain", holder.tcp, "-y")
        self.cluster.must("remove-data", holder.tcp)
        self.cluster.data.remove(holder)
        holder.kill()
        self.cluster.join_data(1, SETTINGS)
        holder = self.holder()
        self.serving.remove(holder)
        self.cluster.must("drain", holder.tcp, *kit.TO_THE_END)
        self.assertIsNot(self.holder(), holder)
        self.assertEqual((self.bad_intervals(), self.gaps()), ({}, []))

    def test_a_first_run_that_resamples_waits_until_the_node_has_its_points(self):
        """Only the holder asks for the lease, and its handoff arrives seconds after its first request."""
        slow = {"hinted-handoff": {"retry-interval": "14s", "retry-max-interval": "14s"}}
        select = downsample_kit.SELECT.format(policy="rp", where="")
        holder, other = self.begin(2, statement=f"CREATE CONTINUOUS QUERY counts ON db RESAMPLE FOR 2m "
                                                f"BEGIN {select} fill(0) END")
        other.settings = dataclasses.replace(SETTINGS, continuous_query_interval="1h", extra=slow)
        self.reboot(other, lambda: None)
        self.serving = [other]
        holder.kill()
        time.sleep(15)
        written = other.count("db", "live")
        holder.start()
        self.assertLess(holder.bypassed().count("db", "live"), written)
        pc.wait_for("the holder runs the query", holder.continuous_query_runs, 90, 0.1)
        self.assertGreaterEqual(holder.bypassed().count("db", "live"), written)
        self.serving = [other, holder]
        if scenario.REAL:
            self.assertEqual(self.bad_intervals(), {})


if __name__ == "__main__":
    scenario.main()
