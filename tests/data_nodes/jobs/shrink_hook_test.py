#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The script of the chart's hook, which takes nodes out of a cluster, without Kubernetes."""
import os
import subprocess
import unittest

import operator_kit
import scenario
from operator_kit import DATABASE
from scenario import pc

SCRIPT = os.path.join(scenario.ROOT, "deploy/helm/almanac/files/shrink.sh")


class Hook(unittest.TestCase):
    def start(self, servers, grace="500ms"):
        self.cluster = self.enterContext(operator_kit.Cluster(servers, {"move-grace": grace}))
        leaving = self.cluster.begin(4)[2:]
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in leaving))
        self.cluster.fill(2)

    def shrink(self, data, meta=None, seconds=150, bind=None):
        """Leaves that many nodes."""
        cluster = self.cluster
        return subprocess.run(["bash", SCRIPT], capture_output=True, text=True, timeout=seconds + 20, check=False, env={
            "PATH": f"{cluster.bin_dir}:{os.defpath}", "INFLUXD_CTL_BIND": bind or cluster.nodes[0].http,
            "DATA_NODES": " ".join(node.tcp for node in cluster.data[data:]), "DATA_REPLICAS": str(data),
            "META_NODES": " ".join(node.http for node in cluster.nodes[meta or len(cluster.nodes):]),
            "TIMEOUT_SECONDS": str(seconds), "TOOL": "tool"})

    def members(self):
        shown = self.cluster.answer("show")
        return len(shown["data"]), len(shown["meta"])

    def assert_refused(self, cause, *counts, **more):
        before = self.members()
        done = self.shrink(*counts, **more)
        self.assertEqual((done.returncode, self.members()), (1, before), done)
        self.assertIn(cause, done.stdout)
        self.assertIn("tool remove-data " + self.cluster.data[3].tcp, done.stdout)

    def test_a_plan_that_cannot_work_changes_nothing(self):
        self.start(3)
        cluster = self.cluster
        self.assert_refused("needs 2 data nodes", 1)
        stranger = cluster.add_node("stranger")
        stranger.start()
        self.assert_refused("the meta servers do not respond", 3, seconds=5, bind=stranger.http)
        stranger.stop()
        cluster.nodes.remove(stranger)

        cluster.nodes[2].stop()
        cluster.leader(cluster.nodes[:2])
        self.assert_refused("cannot be removed", 3, 2)
        cluster.create_database("wide", 4)
        cluster.data[0].write("wide", "m v=1", consistency="all")
        self.assert_refused("cannot be drained", 3)
        cluster.data[3].stop()
        pc.wait_for("the node is down", lambda: " down " in cluster.must("show", "-v"), 60, 0.5)
        self.assert_refused("is down", 3)
        self.assertEqual(cluster.answer("jobs")["jobs"], [])
        cluster.data[3].start()
        pc.wait_for("all are up, and none drains", lambda: cluster.must("show", "-v").count(" up ") == 4, 60, 0.5)

    def test_a_repetition_continues_the_drain(self):
        self.start(5, "6s")
        self.assert_refused("has not ended within 8 s", 2, 3, seconds=8)
        for _ in range(2):
            done = self.shrink(2, 3)
            self.assertEqual((done.returncode, self.members()), (0, (2, 3)), done)
        for node in self.cluster.data[:2]:
            self.assertEqual(node.count(DATABASE), 200)
        self.assertEqual({shard["id"]: len(shard["owners"]) for shard in self.cluster.answer("show-shards")
                          if shard["database"] == DATABASE and len(shard["owners"]) != 2}, {})


if __name__ == "__main__":
    scenario.main()
