#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A leader whose Raft port has closed is replaced early, and no lesser fault causes an election."""
import os
import subprocess
import sys
import time

import election_kit as kit
import harness
import process_cluster as pc
import released
from election_kit import network, set_firewall

FORGOTTEN = "The leader closed its connections"
#: No timer can cause an election within the tests' waits.
PATIENT = {"election-timeout": "20s"}
EARLY = pc.Exactly(15)


def resets(source, ports=("dport", "sport")):
    """Rules that reset the Raft connections with `source`."""
    return [f"ip saddr {source.hostname} tcp {port} 8089 tcp flags & rst == 0 reject with tcp reset" for port in ports]


def times_forgotten(node):
    return node.tail(10**8).count(FORGOTTEN)


def reject(leader, followers):
    """Makes the living `leader` look dead to `followers`. A reset needs a packet to answer, so the connections from
    the followers go first, while heartbeats still cause responses."""
    set_firewall(leader, *(rule for each in followers for rule in resets(each, ["dport"])))
    for each in followers:
        command = [*each.prefix, "ss", "-Htn", "state", "established", "dst", leader.raft]
        pc.wait_for("the connection is reset", lambda c=command: not subprocess.check_output(c))
    set_firewall(leader, *(rule for each in followers for rule in resets(each)))


class EarlyElections(kit.Case):
    def kill_leaders(self, kills, seconds):
        self.cluster.form()
        for number in range(kills):
            with harness.Writers(self.cluster.nodes, 1, f"w{number}") as writers:
                writers.wait_progress()
                leader = self.cluster.leader()
                leader.kill()
                writers.wait_progress(seconds=seconds)
            leader.start()
            self.cluster.check_whole(acknowledged=writers.acknowledged())

    def test_a_killed_leader_of_three_is_replaced_before_the_timeout(self):
        self.place(settings=PATIENT)
        self.kill_leaders(3, EARLY)

    def test_a_killed_leader_of_five_is_replaced_before_the_timeout(self):
        self.place(network.Network(5), PATIENT)
        self.kill_leaders(2, EARLY)

    def test_with_one_server_of_the_last_release(self):
        self.place()[0].bin_dir = released.programs(released.LAST)
        self.kill_leaders(4, 20)

    def test_with_two_servers_of_the_last_release(self):
        for node in self.place()[:2]:
            node.bin_dir = released.programs(released.LAST)
        self.kill_leaders(4, 20)

    def test_a_living_leader_behind_a_firewall_confirms_no_lease_and_no_read(self):
        leader, *others = self.place(settings=PATIENT)
        self.cluster.form()
        self.assertEqual(pc.request(leader.http, "GET", "/lease?name=a&nodeid=1")[0], 200)
        reject(leader, others)
        successor = self.cluster.leader(among=others, seconds=EARLY)
        self.cluster.write_one("d-new", among=others)
        self.assertEqual(leader.status()["leader"], leader.raft, "both servers believe that they lead")
        self.assertEqual(pc.request(successor.http, "GET", "/lease?name=a&nodeid=2")[0], 409)
        for path in ("/lease?name=a&nodeid=1", "/lease?name=b&nodeid=1", "/?index=0&consistent=true"):
            with self.assertRaises(TimeoutError, msg=path):
                pc.request(leader.http, "GET", path, timeout=1)
        set_firewall(leader)
        self.cluster.check_whole(acknowledged=["d-new"])


class NoElections(kit.Case):
    def setUp(self):
        nodes = self.place()
        self.leader = self.cluster.form().leader()
        self.followers = [node for node in nodes if node is not self.leader]
        self.first_term = self.term()

    def assert_undisturbed(self, witnesses):
        self.cluster.write_one("d-last")
        self.cluster.check_whole()
        self.assertEqual(self.term(), self.first_term)
        self.assertEqual(sum(map(times_forgotten, witnesses)), 0)

    def test_under_busy_cores(self):
        for _ in range(2 * len(os.sched_getaffinity(0))):
            self.addCleanup(self.enterContext(subprocess.Popen([sys.executable, "-c", "while True: pass"])).kill)
        self.assert_stays(self.leader, 5)
        self.assert_undisturbed(self.followers)

    def test_under_packet_loss(self):
        for node in self.cluster.nodes:
            set_firewall(node, *(f"tcp {port} 8089 numgen random mod 100 < 5 drop" for port in ("dport", "sport")))
        self.assert_stays(self.leader, 10)
        self.assert_undisturbed(self.followers)

    def test_when_followers_restart(self):
        for number, follower in enumerate(self.followers * 3):
            (follower.kill if number % 3 else follower.stop)()
            self.assert_stays(self.leader, 0.2)
            follower.start()
            self.cluster.check_whole()
        self.assert_undisturbed(self.followers)

    def test_under_resets_on_one_link(self):
        misled, other = self.followers
        for seconds in (0.3, 0.3, 0.3, 2):
            reject(self.leader, [misled])
            pc.wait_for("the follower has no leader", lambda: not misled.status()["leader"])
            self.assert_stays(self.leader, seconds)
            set_firewall(self.leader)
            self.cluster.write_one(f"d{time.monotonic_ns()}")
            self.cluster.check_whole()
        self.assert_undisturbed([other])

    def test_while_the_leader_refuses_connections_but_its_messages_arrive(self):
        set_firewall(self.leader, *resets(self.followers[0], ["dport"]))
        self.assert_stays(self.leader, 2)
        set_firewall(self.leader)
        self.assert_undisturbed(self.followers)


if __name__ == "__main__":
    kit.main()
