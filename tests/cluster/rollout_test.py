# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Rolling restarts on empty volumes under writes lose nothing. ALMANAC_ROLLOUTS sets their number (default 2)."""
import os
import random
import time
import unittest

import auth_test
import harness
import process_cluster as pc
import rollout


class Rollouts(unittest.TestCase):
    def roll_under_writes(self, cluster, count):
        listed = harness.state_of(cluster.leader())["MetaNodes"]
        group = rollout.group(cluster.leader())
        used = set(rollout.members(cluster.leader()))
        slowest = 0.0
        with harness.Writers(cluster.nodes, 2) as writers:
            for _ in range(count):
                writers.wait_progress()
                for node in random.sample(cluster.nodes, len(cluster.nodes)):
                    began = time.monotonic()
                    rollout.roll([node])
                    slowest = max(slowest, time.monotonic() - began)
                    state = node.state()
                    self.assertNotIn(state["raft_id"], used)
                    used.add(state["raft_id"])
                    self.assertEqual([member["voter"] for member in state["members"]], [True] * len(cluster.nodes))
            writers.wait_progress()
        state = cluster.check_whole(acknowledged=writers.acknowledged())
        self.assertEqual(sorted(state["MetaNodes"], key=lambda n: n["ID"]), sorted(listed, key=lambda n: n["ID"]))
        self.assertEqual({rollout.group(node) for node in cluster.nodes}, {group})
        print(f"{count} rollouts, {writers.count()} acknowledged writes, slowest restart {slowest:.2f} s", flush=True)

    def test_without_a_join_list(self):
        with harness.Cluster(settings=rollout.SETTINGS) as cluster:
            self.roll_under_writes(cluster.form(), int(os.environ.get("ALMANAC_ROLLOUTS", "2")))

    def test_with_a_join_list_and_authentication(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.settings = {**rollout.SETTINGS, **auth_test.SETTINGS, "join": [n.http for n in cluster.nodes]}
                node.headers = auth_test.bearer(auth_test.INTERNAL)
            cluster.start_all()
            pc.wait_for("all are listed", lambda: len(harness.state_of(cluster.leader())["MetaNodes"]) == 3, 60)
            self.roll_under_writes(cluster, 1)


if __name__ == "__main__":
    harness.main()
