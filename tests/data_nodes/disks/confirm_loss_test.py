#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""On a terminal, a forced removal shows the loss and asks. Scripts are not asked."""
import os
import unittest

import operator_kit
import scenario
from scenario import harness

from tool_kit import Terminal  # isort: skip


class ConfirmLoss(unittest.TestCase):
    def test_forced_removals_of_an_only_copy(self):
        with operator_kit.Cluster(size=1) as cluster:
            cluster.begin(2, copies=1)
            cluster.fill(days=4)
            (node,) = cluster.shards(operator_kit.DATABASE)[1]
            first, second, third, *_ = owned = sorted(cluster.owned_by(node))
            tool = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", cluster.nodes[0].http]
            remove_data = [*tool, "remove-data", "-force", node.tcp]
            remove_shard = [*tool, "remove-shard", "-force", node.tcp, str(first)]
            for command in (remove_data, remove_shard):
                with Terminal(command) as terminal:
                    self.assertRegex(terminal.expect("[y/N]: "), f"DATA LOSS: .* all points in .*\\b{first}\\b")
                    terminal.send("\n")
                    terminal.expect("nothing was changed")
                    self.assertEqual(terminal.process.wait(30), 1)
                self.assertEqual(sorted(cluster.owned_by(node)), owned)
            with Terminal([*remove_shard, "-dry-run"]) as terminal:
                self.assertEqual(terminal.process.wait(30), 0)
            with Terminal([*tool, "remove-shard", "-force", "-y", node.tcp, str(first)]) as terminal:
                self.assertNotIn("[y/N]", terminal.expect("Removed shard"))
            self.assertEqual(cluster.must("remove-shard", "-force", node.tcp, str(second)),
                             f"Removed shard {second} from {node.tcp}\n")
            with Terminal(remove_data) as terminal:
                self.assertRegex(terminal.expect("[y/N]: "), f"DATA LOSS: .*\\b{third}\\b")
                terminal.send("y\n")
                terminal.expect("may hold the only copy of some points, so keep them")
                self.assertEqual(terminal.process.wait(30), 0)
            self.assertNotIn(node.tcp, cluster.must("show"))


if __name__ == "__main__":
    scenario.main()
