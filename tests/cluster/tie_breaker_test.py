#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server with `tie-breaker` votes, and leads only while no other server can."""
import os
import unittest
from pathlib import Path

import election_kit as kit
import harness
import process_cluster as pc
from election_kit import faults

import links  # isort: skip

#: Long enough for two searches for a successor.
SEARCHES_SECONDS = 8


class TieBreaker(kit.Case):
    def begin(self, net=None):
        """The tie-breaker is the second server, so neither its id nor its place in the list makes it the last."""
        self.east, self.far, self.west = self.place(net)
        self.far.settings["tie-breaker"] = True
        self.cluster.form()
        self.await_role()

    def await_role(self):
        def shown():
            servers = self.cluster.leader().get_json("/cluster-status")["servers"]
            return [each["http_address"] for each in servers if each.get("tie-breaker")] == [self.far.http]
        pc.wait_for("the status shows the role", shown, interval=0.3)

    def await_leader(self, *servers):
        pc.wait_for("the expected server leads", lambda: self.cluster.leader() in servers, 30, 0.2)

    def await_order(self, *servers):
        def listed():
            return [node["Addr"] for node in harness.state_of(self.far)["MetaNodes"]]
        pc.wait_for("data nodes get the new order", lambda: listed() == [each.http for each in servers], 30, 0.3)

    def test_at_a_distance_it_wins_no_election_and_hands_over_under_writes(self):
        self.begin(links.Sites(["east", "far", "west"]))
        self.net.shape("east", "west", links.Link(30))
        for site in ("east", "west"):
            self.net.shape(site, "far", links.Link(120, 20))
        for _ in range(4):
            self.cluster.check_whole()
            leader = self.cluster.leader()
            self.assert_stays(leader, 1)
            leader.kill()
            self.assertIsNot(self.cluster.leader(), self.far)
            leader.start()
        self.cluster.check_whole()
        self.await_role()
        with harness.Writers(self.cluster.nodes, 2) as writers:
            self.assertIn("will not last", self.ctl("transfer-leader", self.far.http))
            self.await_leader(self.east, self.west)
            writers.wait_progress()
        self.cluster.check_whole(acknowledged=writers.acknowledged())

    def test_automatic_transfers_choose_it_last(self):
        self.begin()
        for step in (lambda _: self.assertNotIn("will not last", self.ctl("transfer-leader")),
                     lambda leader: (leader.stop(), leader.start()),
                     lambda leader: [self.ctl("maintenance", verb, leader.http) for verb in ("start", "end")],
                     lambda leader: (self.ctl("remove-meta", "-y", leader.http), leader.kill())):
            self.cluster.check_whole()
            self.await_role()
            before, term = self.cluster.leader(), self.term()
            self.assert_stays(before, 0.5)
            step(before)
            self.assertNotIn(self.cluster.leader(), (before, self.far))
            self.assertEqual(self.term(), term + 1)

    def test_it_keeps_the_lead_while_only_the_link_between_the_others_is_cut(self):
        self.begin()
        self.net.cut(0, 2)
        self.assertEqual(pc.request(self.east.http, "POST", f"/transfer-leader?addr={self.far.http}")[0], 200)
        self.assert_stays(self.far, SEARCHES_SECONDS)
        self.net.heal()
        self.await_leader(self.east, self.west)

    def test_with_the_only_current_log_it_leads_until_the_other_has_caught_up(self):
        self.begin()
        self.west.kill()
        self.cluster.write_one("d-late")
        self.east.kill()
        self.west.start()
        self.await_leader(self.west)
        self.cluster.check_whole([self.far, self.west], ["d-late"])

    def test_it_passes_over_a_server_in_maintenance(self):
        self.begin()
        self.ctl("maintenance", "start", self.west.http)
        self.ctl("transfer-leader", self.far.http)
        self.east.kill()
        self.assert_stays(self.far, SEARCHES_SECONDS)
        self.east.start()
        self.await_leader(self.east)

    @unittest.skipUnless(os.path.exists(faults.FAKETIME), "libfaketime is missing")
    def test_it_passes_over_a_server_with_a_wrong_clock(self):
        self.begin()
        if "/libc.so" not in Path(f"/proc/{self.east.process.pid}/maps").read_text():
            self.skipTest("libfaketime cannot change the clock of a static program")
        self.ctl("transfer-leader", self.west.http)
        self.east.kill()
        self.east.environment = faults.Clock(os.path.join(self.east.root, "clock"), 3600).environment()
        self.east.start()
        self.cluster.check_whole()
        self.ctl("transfer-leader", self.far.http)
        self.await_leader(self.west)

    def test_nothing_moves_if_every_server_has_the_key(self):
        self.place(settings={"tie-breaker": True})
        self.cluster.form().leader().kill()
        self.assert_stays(self.cluster.leader(), SEARCHES_SECONDS)

    def test_data_nodes_ask_it_last_among_the_healthy_servers(self):
        self.begin()
        self.await_order(self.east, self.west, self.far)
        self.east.kill()
        self.await_order(self.west, self.far, self.east)
        self.east.start()
        self.await_order(self.west, self.east, self.far)

    def test_a_candidacy_probes_only_voters(self):
        self.begin()
        self.west.kill()
        self.assertEqual(self.east.get_json("/candidacy?voters=2,3,9"),
                         {"willing": True, "reaches": {"2": True, "3": False, "9": False}})
        self.assertEqual(self.far.get_json("/candidacy"), {"willing": False, "reaches": {}})
        self.assertEqual(pc.request(self.east.http, "GET", "/candidacy?voters=1,x")[0], 400)


class DistantServer(kit.Case):
    def test_it_joins_under_steady_writes(self):
        near, other, far = self.place(links.Sites(["east", "west", "far"]))
        self.net.shape("east", "west", links.Link(30))
        self.net.shape("east", "far", links.Link(120, 20))
        self.cluster.start_all()
        for node in (near, other):
            self.cluster.add_meta(node)
        with harness.Writers([near], 1) as writers:
            writers.wait_progress()
            self.cluster.add_meta(far)
        self.cluster.check_whole(acknowledged=writers.acknowledged())


if __name__ == "__main__":
    kit.main()
