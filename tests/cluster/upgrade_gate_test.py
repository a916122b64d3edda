#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The upgrade gate, with the programs of the first release (scripts/build_released) as the older version."""
import json
import os
import subprocess
import unittest

import harness
import access_kit
import process_cluster as pc
import released

RELEASED = released.programs(released.FIRST)
#: A complete RaiseFeatureLevel{1} and ReorderMetaNodes{2}.
NEW_COMMANDS = (bytes.fromhex("d246020801" "088608"), bytes.fromhex("da46020802" "088708"))


def run_version(node, bin_dir):
    node.stop()
    node.bin_dir = bin_dir
    return node.start()


def old_cluster(settings=None):
    cluster = harness.Cluster(settings=settings)
    for node in cluster.nodes:
        node.bin_dir = RELEASED
    return cluster


def upgrade_notes(node):
    reasons = json.loads(pc.request(node.http, "GET", "/health")[2])["reasons"]
    return " ".join(reason["text"] for reason in reasons if reason["code"] == "upgrade-pending")


def has_snapshot_after_bootstrap(node):
    return 'snapshots_total{event="taken"} 0\n' not in pc.request(node.http, "GET", "/metrics")[2].decode()


class UpgradeGate(unittest.TestCase):
    def await_open(self, nodes):
        for node in nodes:
            pc.wait_for(f"the level of {node.name} rises", lambda node=node: node.state()["feature_level"] >= 1)
            self.assertEqual(upgrade_notes(node), "")

    def test_a_mixed_cluster_proposes_nothing_new_and_names_the_old_server(self):
        with old_cluster() as cluster:
            first, second, third = cluster.form().nodes
            for node in (first, second):
                run_version(node, harness.BIN)
            for node in (first, second):
                pc.wait_for(f"{node.name} names the old server", lambda node=node: upgrade_notes(node)
                            == f"new features are off: {third.http} needs the upgrade")
                self.assertIn(f"{third.http} needs the upgrade", node.tail(1 << 20))
            if cluster.leader() is not second:
                self.assertEqual(cluster.ctl("transfer-leader", second.http).returncode, 0)
            for command in NEW_COMMANDS:
                status, _, body = second.execute(command)
                self.assertEqual(status, 400)
                self.assertIn(b"unknown type 103", body)
            first.kill()
            refusal = pc.wait_for("the leader's reorder is refused", lambda: [
                line for line in second.tail(1 << 20).splitlines() if "needs feature level 1" in line], 30, 0.1)
            self.assertIn(f"{third.http} needs the upgrade", refusal[0])

            # A member that is down may be old, whatever it said before.
            run_version(third, harness.BIN)
            pc.wait_for("only the stopped server blocks", lambda: third.http not in upgrade_notes(second))
            self.assertIn(first.http, upgrade_notes(second))
            first.bin_dir = RELEASED
            first.start()
            cluster.write_one("mixed")
            cluster.check_whole(acknowledged=["mixed"])
            self.assertEqual(second.state()["feature_level"], 0)

            run_version(first, harness.BIN)
            self.await_open(cluster.nodes)
            cluster.check_whole(acknowledged=["mixed"])

    def test_the_old_version_reads_the_new_versions_snapshots_until_the_gate_opens(self):
        with old_cluster({"snapshot-log-bytes": 65536}) as cluster:
            first, second, _ = cluster.form().nodes
            run_version(first, harness.BIN)
            names = [f"d{i}-" + "x" * 200 for i in range(400)]
            for name in names:
                cluster.write_one(name)
            pc.wait_for("the new version takes a snapshot", lambda: has_snapshot_after_bootstrap(first))
            run_version(first, RELEASED)
            run_version(second, harness.BIN)
            cluster.check_whole(acknowledged=names)

    def test_an_old_server_joins_before_the_gate_opens_and_is_refused_afterwards(self):
        with old_cluster() as cluster:
            first, second, third = cluster.form().nodes
            for node in (first, second):
                run_version(node, harness.BIN)
            if cluster.leader() is not first:
                self.assertEqual(cluster.ctl("transfer-leader", first.http).returncode, 0)
            early, late = cluster.add_node("early"), cluster.add_node("late")
            cluster.add_meta(run_version(early, RELEASED))
            run_version(third, harness.BIN)
            pc.wait_for("the joiner blocks",
                        lambda: upgrade_notes(first).endswith(f"off: {early.http} needs the upgrade"))
            self.assertEqual(cluster.ctl("remove-meta", "-y", early.http).returncode, 0)
            self.await_open([first, second, third])

            refused = cluster.ctl("add-meta", run_version(late, RELEASED).http)
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn(f"{late.http} runs an older version", refused.stderr)
            self.assertEqual(len(first.state()["members"]), 3)
            cluster.add_meta(run_version(late, harness.BIN))

            # A downgraded member exits with the reason, and loses nothing.
            third.stop()
            third.bin_dir = RELEASED
            third.start(wait=False).process.wait(30)
            self.assertIn("upgrade this node", third.tail(1 << 20))
            cluster.write_one("after")
            run_version(third, harness.BIN)
            cluster.check_whole(among=[first, second, third, late], acknowledged=["after"])

    def test_recovery_drops_the_old_members_and_keeps_the_level(self):
        with old_cluster() as cluster:
            left = cluster.form().nodes[0]
            cluster.write_one("before")
            cluster.wait_equal()
            for node in cluster.nodes:
                node.kill()
            for _ in range(2):  # at level 0, then at the raised level
                left.stop()
                subprocess.run([os.path.join(harness.BIN, "influxd-meta"), "recover", "-y", "-config",
                                left.write_config()], check=True, capture_output=True, timeout=60)
                run_version(left, harness.BIN)
                self.await_open([left])
                cluster.check_whole(among=[left], acknowledged=["before"])
                joiner = cluster.add_node(f"joiner{len(cluster.nodes)}").start()
                cluster.add_meta(joiner)
                joiner.kill()
            self.assertEqual(left.tail(1 << 20).count("Raised the feature level"), 1)

    def test_permissions_are_refused_until_the_gate_opens(self):
        with old_cluster() as cluster:
            first, second, third = cluster.form().nodes
            for node in (first, second):
                run_version(node, harness.BIN)
            if cluster.leader() is not first:
                self.assertEqual(cluster.ctl("transfer-leader", first.http).returncode, 0)
            api = access_kit.Caller(first)
            api.must("user", "create", "ann", password="one")
            api.must("user", "create", "eve", password="one")   # The last admin could not be demoted at any level.
            api.must("user", "change-password", "ann", password="two")
            read = {"permissions": {"": ["ReadData"]}}
            for request, fields in ((("role", "create", "r"), {}), (("user", "remove-permissions", "ann"), read),
                                    (("user", "create", "bob"), {"password": "x", **read}),
                                    (("user", "create", "bob"), {"password": "x", "admin": False})):
                status, answer = api.post(*request, **fields)
                self.assertEqual(status, 409, request)
                self.assertIn("needs feature level", answer["error"])
            done = cluster.ctl("role", "create", "r", bind=third.http)
            self.assertIn("does not support permissions and roles", done.stderr)
            self.assertIn("does not report admins", cluster.ctl("user", "list", bind=third.http).stderr)
            self.assertEqual(harness.names_in(cluster.check_whole()), {"ann", "eve"})

            run_version(third, harness.BIN)
            self.await_open(cluster.nodes)
            api.must("user", "create", "bob", password="x", **read)
            self.assertEqual(api.get("user", "bob"), {"name": "bob", **read})

    def test_a_new_cluster_starts_with_the_gate_open(self):
        with harness.Cluster(size=1) as cluster:
            (node,) = cluster.form().nodes
            self.assertGreaterEqual(node.state()["feature_level"], 1)
            node.stop()
            node.bin_dir = RELEASED
            self.assertNotEqual(node.start(wait=False).process.wait(30), 0)
            self.assertIn("run a newer one", node.tail())
            run_version(node, harness.BIN)
            cluster.check_whole()


if __name__ == "__main__":
    harness.main()
