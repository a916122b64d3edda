#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Servers that have lost touch with their cluster: the messages are true, and their advice works.

Runs in a network namespace of its own, with no route out.
"""
import os
import shutil
import sys
import unittest

import harness
import process_cluster as pc

sys.path.insert(0, os.path.join(harness.ROOT, "tests", "chaos"))

import network  # noqa: E402


class FormerMembers(unittest.TestCase):
    def remove_by_force(self, cluster, node, through):
        done = cluster.ctl("remove-meta", "-y", "-force", "-tcpAddr", node.raft, node.http, bind=through.http)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_voter_whose_raft_port_is_blocked_is_still_a_member(self):
        with network.Network(3) as net, harness.Cluster(0) as cluster:
            for at in range(3):
                node = cluster.add_node("meta%d" % at, http=net.address(at) + ":8091", raft=net.address(at) + ":8089",
                                        settings={"allow-insecure": True})
                node.hostname, node.prefix = net.address(at), net.prefix(at)
            leader = cluster.form().leader()
            blocked = next(node for node in cluster.nodes if node is not leader)
            for node in cluster.nodes:
                network.run(*node.prefix, "ip", "rule", "add", "to", blocked.hostname, "dport", "8089", "blackhole")
            pc.wait_for("it has lost its leader", lambda: not blocked.status()["leader"])
            refused = cluster.ctl("remove-meta", "-y", blocked.http, bind=leader.http)
            self.assertEqual(refused.returncode, 1)
            self.assertRegex(refused.stderr, "(?s)still a member.*-force")
            planned = cluster.ctl("remove-meta", "-dry-run", blocked.http, bind=leader.http)
            self.assertRegex(planned.stdout + planned.stderr, "(?s)still a member.*-force")
            self.remove_by_force(cluster, blocked, leader)
            pc.wait_for("it learns of its removal", lambda: blocked.state()["state"] == "removed", 45, 0.1)
            again = cluster.ctl("remove-meta", "-y", blocked.http, bind=leader.http)
            self.assertIn("is not part of a cluster", again.stderr)

    def test_a_removed_server_returns_after_all_that_it_knew_were_replaced(self):
        with harness.Cluster() as cluster:
            *replaced, returning = cluster.form().nodes
            returning.stop()
            self.remove_by_force(cluster, returning, cluster.leader())
            new = cluster.add_node("new").start()
            cluster.add_meta(new)
            for node in replaced:
                done = cluster.ctl("remove-meta", "-y", node.http, bind=new.http)
                self.assertEqual(done.returncode, 0, done.stderr)
                node.stop()
            returning.start()
            refused = cluster.ctl("add-meta", returning.http, bind=new.http)
            self.assertEqual(refused.returncode, 1)
            self.assertRegex(refused.stderr, "was removed from the cluster.*empty its meta directory")
            self.assertEqual(returning.state()["state"], "member")
            self.assertRegex(pc.request(returning.http, "GET", "/health")[2], b"runs on other servers.*add-meta")
            returning.stop()
            shutil.rmtree(returning.dir)
            cluster.add_meta(returning.start(), bind=new.http)
            cluster.check_whole(among=[new, returning])


if __name__ == "__main__":
    if why_not := network.enter():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    network.run("ip", "link", "set", "lo", "up")
    harness.main()
