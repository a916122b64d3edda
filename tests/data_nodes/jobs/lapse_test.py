# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A host dies while its nodes keep compacting a large shard (scripts/lib/nodes/lapse.py)."""
import os
import threading
import time
import unittest

import operator_kit as kit
import scenario
from job_kit import DATABASE
from scenario import START, data_node, pc

import lapse  # isort: skip


class Lapse(unittest.TestCase):
    def test_heal_gives_every_acknowledged_point_two_replicas(self):
        cluster = self.enterContext(kit.Cluster(3, {"merge-read-rate": str(lapse.READ_RATE)})).form()
        self.addCleanup(lambda: print(cluster.ctl("jobs", "show", "1").stdout))
        settings = data_node.Settings(quick_handoff=True, index="tsi1")
        survivor, victim = cluster.join_data(2, settings)
        cluster.create_database(DATABASE, 2)
        batches = lapse.OLD_BYTES // (lapse.STRINGS * lapse.STRING_BYTES)
        for batch in range(batches):
            strings = lapse.strings(f"old,batch={batch:02}", START + batch)
            survivor.write(DATABASE, strings, consistency="all", timeout=120)
        for node in (survivor, victim):
            node.flush_shard(1)
            node.stop()
            lapse.exempt_from_compactions(os.path.join(node.data_dir, DATABASE, "rp", "1"))
            node.start()
        heir = cluster.new_data(settings).start()
        cluster.must("add-data", heir.tcp)
        cluster.let_the_leader_see()
        leader = cluster.leader()
        cluster.nodes.sort(key=lambda server: server is leader)  # The tool asks the first server.

        # The leader must not die while the writer asks it.
        asking = threading.Lock()

        def owners():
            with asking:
                return pc.wait_for("a leader names the owners",
                                   lambda: [node for node in cluster.shards(DATABASE)[1] if node.alive()], 60, 0.2)

        with lapse.Lapse(survivor, DATABASE, 1, START, owners) as writes:
            time.sleep(lapse.CYCLE_SECONDS)
            with asking:
                leader.kill()
                victim.kill()
            pc.wait_for("heal has a plan", lambda: cluster.ctl("heal", victim.tcp, "-dry-run").returncode == 0, 90, 1)
            healed = cluster.ctl("heal", victim.tcp, "-y", "-wait", "15m", timeout=1000)
            self.assertEqual(healed.returncode, 0, healed.stdout + healed.stderr)
        self.assertEqual(set(owners()), {survivor, heir})
        # An owner answers from its own copy.
        for node in owners():
            pc.wait_for(f"{node.name} has the last write",
                        lambda node=node: node.count(DATABASE, lapse.MEASUREMENT, timeout=120) == writes.points, 60, 1)
            self.assertEqual(node.count(DATABASE, "old", timeout=120), batches * lapse.STRINGS)


if __name__ == "__main__":
    scenario.main()
