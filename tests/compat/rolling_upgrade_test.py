#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three servers of the last release are replaced one at a time while clients write. No acknowledged write is lost."""
import os
import unittest
from pathlib import Path

from compat_kit import harness, pc, released, wait_ready
import wire

#: A command that is logged and then rejected: the log grows and the state does not.
FILLER = wire.encode_command(wire.command("DropUser", Name="f" * 100000))


class RollingUpgradeTest(unittest.TestCase):
    def lead(self, cluster, node):
        """Uses the released influxd-ctl. An election may interrupt a transfer, so it is retried."""
        def leads():
            return cluster.leader() is node or cluster.ctl("transfer-leader", node.http).returncode == 0
        pc.wait_for(f"{node.name} leads", leads, 30)

    def fall_behind(self, cluster, writers, node):
        """Stops the server until the leader has compacted its log, so that a snapshot crosses between versions."""
        node.stop()
        writers.wait_progress()
        snapshots = Path(cluster.leader().dir, "raft/snapshots")
        seen = set(snapshots.glob("*.snap"))
        wanted = len(seen) + 2

        def is_compacted():
            pc.Writer([other for other in cluster.nodes if other.alive()]).write(FILLER)
            seen.update(snapshots.glob("*.snap"))
            return len(seen) >= wanted
        pc.wait_for("the leader takes two snapshots", is_compacted, 60)

    def test_upgrade_under_writes(self):
        with harness.Cluster(3, settings={"snapshot-log-bytes": 65536}) as cluster:
            for part in (cluster, *cluster.nodes):
                part.bin_dir = released.programs(released.LAST)
            cluster.form()
            with harness.Writers(cluster.nodes) as writers:
                writers.wait_progress()
                for node in cluster.nodes:
                    self.fall_behind(cluster, writers, node)
                    node.bin_dir = harness.BIN
                    wait_ready(node.start())
                    self.assertTrue(os.path.samefile(f"/proc/{node.process.pid}/exe", f"{harness.BIN}/influxd-meta"))
                    # Each version leads the other. The last to lead is the next to be stopped.
                    for leader in (node, cluster.nodes[(cluster.nodes.index(node) + 1) % 3]):
                        self.lead(cluster, leader)
                        writers.wait_progress(20)
            cluster.check_whole(acknowledged=writers.acknowledged())
            print(f"{writers.count()} acknowledged writes, none lost")


if __name__ == "__main__":
    harness.main()
