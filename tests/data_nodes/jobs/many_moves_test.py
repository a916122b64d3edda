#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Moves under writes, with kills of the source, the destination and the leader at every step.

ALMANAC_MOVES sets the number of moves; the default is 100.
"""
import os
import unittest

import move_kit
import scenario  # isort: split
import harness


class ManyMoves(unittest.TestCase):
    def test_no_acknowledged_point_is_lost(self):
        wanted = int(os.environ.get("ALMANAC_MOVES", "100"))
        with scenario.Cluster(3, harness.QUICK) as cluster, move_kit.under_load(cluster) as moves:
            while moves.done < wanted:
                # The shortest steps can pass between two polls; their faults are then tried again, last.
                fault = min(move_kit.FAULTS, key=lambda each: (moves.tried[each], moves.kills[each]))
                moves.wave(min(move_kit.WAVE, wanted - moves.done), fault)
                moves.check()
            print(f"{moves.done} moves, {sum(len(load.acknowledged) for load in moves.loads)} points acknowledged, "
                  f"0 missing; kills: {sorted(moves.kills.items())}")

    def test_the_control_without_merges_loses_points(self):
        with scenario.Cluster(1) as cluster:
            (server,) = cluster.nodes
            planted = os.path.abspath(os.path.join(cluster.bin_dir, "..", "tests", "influxd-meta-planted"))
            server.bin_dir = server.root
            os.symlink(planted, os.path.join(server.root, "influxd-meta"))
            server.environment["ALMANAC_PLANTED_BUG"] = "MoveWithoutMerge"
            with move_kit.under_load(cluster, pause=0.02) as moves:
                lost = 0
                while not lost and moves.done < 100:
                    moves.wave(move_kit.WAVE)
                    # No node was down, so no point is waiting in a handoff queue.
                    lost = cluster.missing(moves.loads[0]).get((0, ""), 0)
                print(f"{moves.done} moves without merges lost {lost} of {len(moves.loads[0].acknowledged)} points")
                self.assertGreater(lost, 0)


if __name__ == "__main__":
    scenario.main()
