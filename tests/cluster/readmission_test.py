# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The rules of re-admitting a server that comes back with an empty directory."""
import os
import shutil
import time
import unittest

import harness
import process_cluster as pc
import rollout


def files_of(node):
    return {os.path.join(folder, name) for folder, _, names in os.walk(node.dir) for name in names}


def follower_of(cluster):
    leader = cluster.leader()
    return leader, next(node for node in cluster.nodes if node is not leader)


class Rules(unittest.TestCase):
    def assert_stays(self, condition):
        """For longer than a server waits for a call, and than a re-admission takes."""
        deadline = time.monotonic() + 2
        while time.monotonic() < deadline:
            self.assertTrue(condition())
            time.sleep(0.1)

    def test_a_new_server_delays_ping_and_founding(self):
        with harness.Cluster(2, settings=rollout.SETTINGS) as cluster:
            for node, ask in zip(cluster.nodes, (rollout.wait_ready, lambda n: cluster.add_meta(n, bind=n.http)),
                                 strict=True):
                began = time.monotonic()
                ask(node.start())
                self.assertGreaterEqual(time.monotonic() - began, 1.5)
                self.assertEqual(rollout.ping(node), 200)

    def test_without_a_quorum_called_servers_found_nothing_and_fail_ping(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            survivor, *lost = cluster.form().nodes
            for node in lost:
                node.kill()
                shutil.rmtree(node.dir)
            for node in lost:
                node.settings = {**node.settings, "join": [n.http for n in lost]}
                node.start()
            self.assert_stays(lambda: all(rollout.ping(n) == 503 and n.state()["state"] == "new" for n in lost))
            self.assertEqual(list(rollout.members(survivor)), [1, 2, 3])
            refused = cluster.ctl("add-meta", lost[0].http, bind=survivor.http)
            self.assertRegex(refused.stderr, "no quorum.*influxd-meta recover")
            self.assertIn("re-admits it if the cluster has a quorum", cluster.ctl("health", bind=lost[0].http).stdout)
            survivor.kill()
            refused = cluster.ctl("add-meta", lost[0].http, bind=lost[0].http)
            self.assertEqual(refused.returncode, 1, refused.stdout)
            self.assertIn("an existing cluster expects a member", refused.stderr)
            self.assertEqual([(rollout.ping(n), n.state()["state"]) for n in lost], [(503, "new")] * 2)

    def test_add_meta_readmits_in_one_command_wherever_it_is_sent(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            cluster.form().write_one("d-1")
            for at in range(3):
                leader, victim = follower_of(cluster)
                other = next(n for n in cluster.nodes if n not in (leader, victim))
                before = harness.state_of(leader)["MetaNodes"]
                rollout.restart_empty(victim)
                victim.wait_up()
                node_id = next(n["ID"] for n in before if n["Addr"] == victim.http)
                said = cluster.add_meta(victim, bind=(leader, other, victim)[at].http)
                self.assertIn(f"Added meta node {node_id} at", said)
                self.assertEqual(list(rollout.members(cluster.leader()).values()), [True] * 3)
                self.assertTrue(rollout.members(cluster.leader())[4 + at])
                cluster.check_whole(acknowledged=["d-1"])

    def test_a_wrong_secret_is_not_admitted_and_stops_the_rollout(self):
        with harness.Cluster(settings={**rollout.SETTINGS, "raft-shared-secret": "right"}) as cluster:
            leader, victim = follower_of(cluster.form())
            right = victim.settings
            victim.settings = {**right, "raft-shared-secret": "wrong"}
            rollout.restart_empty(victim)
            victim.wait_up()
            self.assertEqual(rollout.ping(victim), 503)
            refused = cluster.ctl("add-meta", victim.http, bind=leader.http)
            self.assertIn("has not proved the cluster secret", refused.stderr)
            self.assertEqual(rollout.members(leader), {1: True, 2: True, 3: True})
            self.assertEqual(victim.state()["state"], "new")
            victim.settings = right
            rollout.roll([victim])
            cluster.check_whole()

    def restart_before_the_state_arrives(self, until):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            leader, victim = follower_of(cluster.form())
            rollout.restart_empty(victim)
            pc.wait_for("it is enlisted", lambda: os.path.exists(os.path.join(victim.dir, "node.json")), 20, 0.001)
            victim.kill()
            pc.wait_for("it may start", lambda: until(leader), 20)
            victim.start()
            pc.wait_for("it is re-admitted", lambda: rollout.ping(victim) == 200, 20)
            cluster.check_whole()

    def test_a_restart_before_the_state_arrives_does_not_stall_it(self):
        self.restart_before_the_state_arrives(until=lambda leader: True)

    def test_nor_does_a_restart_after_the_leader_has_discarded_the_successor(self):
        self.restart_before_the_state_arrives(until=lambda leader: len(rollout.members(leader)) == 3)

    def test_a_removed_server_is_not_readmitted(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            leader, victim = follower_of(cluster.form())
            victim.kill()
            done = cluster.ctl("remove-meta", "-y", "-force", "-tcpAddr", victim.raft, victim.http, bind=leader.http)
            self.assertEqual(done.returncode, 0, done.stderr)
            harness.wait_members([n for n in cluster.nodes if n is not victim], 2)
            rollout.roll([victim])
            self.assert_stays(lambda: victim.state()["state"] == "new" and len(rollout.members(leader)) == 2)

    def test_a_superseded_directory_is_refused_and_kept(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            leader, victim = follower_of(cluster.form())
            cluster.write_one("d-1")
            cluster.wait_equal()
            victim.stop()
            old, current = victim.dir, victim.dir + "-current"
            kept = {path for path in files_of(victim) if path.endswith((".seg", ".snap", "node.json"))}
            victim.dir = current
            rollout.wait_ready(victim.start())
            members = rollout.members(victim)
            victim.stop()
            victim.dir = old
            victim.start()
            pc.wait_for("it is refused", lambda: rollout.ping(victim) == 503, 20)
            self.assertIn("superseded", cluster.ctl("health", bind=victim.http).stdout)
            as_data_node = {"User-Agent": "InfluxDB Meta Client"}
            status, _, body = pc.request(victim.http, "GET", "/?index=0", headers=as_data_node)
            self.assertEqual(status, 500)
            self.assertIn(b"superseded", body)
            self.assertEqual(pc.request(victim.http, "POST", "/remove-meta")[0], 409)
            self.assert_stays(lambda: kept <= files_of(victim) and victim.state()["state"] == "member")
            self.assertEqual(rollout.members(leader), members)
            victim.stop()
            victim.dir = current
            victim.start()
            cluster.check_whole(acknowledged=["d-1"])

    def test_two_of_five_are_readmitted_one_after_the_other(self):
        with harness.Cluster(5, settings=rollout.SETTINGS) as cluster:
            cluster.form().write_one("d-1")
            leader = cluster.leader()
            lost = [leader, next(n for n in cluster.nodes if n is not leader)]
            witness = next(n for n in cluster.nodes if n not in lost)
            for node in lost:
                node.kill()
                shutil.rmtree(node.dir)
            for node in lost:
                node.start(wait=False)

            def is_whole():
                members = rollout.members(witness)
                self.assertLessEqual(len(members), 6, "two successors at once")
                return sorted(members)[-2:] == [6, 7] and list(members.values()) == [True] * 5
            pc.wait_for("both vote again", is_whole, 60)
            cluster.check_whole(acknowledged=["d-1"])


if __name__ == "__main__":
    harness.main()
