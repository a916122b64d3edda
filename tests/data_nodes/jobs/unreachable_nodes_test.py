# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""No shard moves to a data node that the leader can reach, but the other data nodes cannot.

The test runs in a network namespace that has only the loopback interface.
"""
import dataclasses
import os
import shutil
import socket
import sys
from pathlib import Path

import operator_kit as kit
import scenario
import tls_kit
from job_kit import DATABASE, lines

sys.path.insert(0, os.path.join(scenario.ROOT, "tests", "chaos"))

import network  # noqa: E402

#: The group of the old nodes' processes, by which the firewall tells their packets from the server's.
OLD_GROUP = "4242"
REJECT = ("REJECT", "--reject-with", "tcp-reset")


class Firewall(tls_kit.TlsCase):
    def setUp(self):
        self.form(dataclasses.replace(kit.QUICK, prefix=("setpriv", "--regid", OLD_GROUP, "--keep-groups")))
        self.old = [self.add(), self.add()]
        for name in (DATABASE, "other"):
            self.cluster.create_database(name)
            self.old[0].write(name, lines(range(1000)), consistency="all")
        self.settings = dataclasses.replace(self.settings, prefix=())
        self.new = [self.add(), self.add()]
        self.cluster.let_the_leader_see()

    def filter(self, verb, action):
        assert [name for _, name in socket.if_nameindex()] == ["lo"], "not in a namespace of its own"
        for node in self.new:
            network.run("iptables", verb, "OUTPUT", "-p", "tcp", "--dport", node.tcp.split(":")[1],
                        "-m", "owner", "--gid-owner", OLD_GROUP, "-j", *action)

    def assert_refused(self, *words):
        done = self.cluster.ctl(*words)
        print(done.stderr)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertRegex(done.stderr, "cannot connect to (" + "|".join(node.tcp for node in self.new) + ")")
        self.assertEqual(self.cluster.leader().get_json("/jobs")["jobs"], [])

    def test_moves_are_refused_until_the_firewall_is_open(self):
        self.filter("-A", REJECT)
        homes = self.cluster.must("placement")
        self.assert_refused("rebalance", "-dry-run")
        self.assert_refused("rebalance", "-y")
        self.assert_refused("move-shard", self.old[0].tcp, self.new[0].tcp, "1", "-y")
        self.assert_refused("copy-shard", self.old[0].tcp, self.new[0].tcp, "1")
        self.assert_refused("drain", self.old[0].tcp, "-y")
        self.cluster.must("drain", self.old[0].tcp, "-cancel")
        self.assertEqual(self.cluster.must("placement"), homes)
        self.filter("-D", REJECT)
        self.filter("-A", ["DROP"])
        self.assert_refused("rebalance", "-y")
        self.filter("-D", ["DROP"])

        def directories():
            return {path for node in self.cluster.data for path in Path(node.root).rglob("*") if path.is_dir()}
        before = directories()
        self.assertEqual(self.cluster.answer("rebalance", "-dry-run")["warnings"], [])
        self.assertEqual(directories(), before, "the test of a connection leaves nothing behind")
        self.assert_ends(self.start("rebalance"))
        for name in (DATABASE, "other"):
            self.cluster.wait_for_count(name, 1000)

    def test_heal_warns_and_restores_the_replicas(self):
        self.filter("-A", REJECT)
        self.addCleanup(self.filter, "-D", REJECT)
        self.old[1].kill()
        self.cluster.wait_down(self.old[1])
        plan = self.cluster.answer("heal", *kit.TO_THE_END)
        self.assertIn(self.old[0].tcp + " cannot connect to", " ".join(plan["warnings"]))
        self.assertEqual(len(self.owners() & set(self.new)), 1)


if __name__ == "__main__":
    if why_not := network.enter() or ("" if shutil.which("iptables") else "iptables is missing"):
        print(f"skipped: {why_not}")
        sys.exit(scenario.SKIPPED)
    network.run("ip", "link", "set", "lo", "up")
    scenario.main()
