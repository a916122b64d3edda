#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Moves under writes, with kills of the source, the destination and the leader at every step.

ALMANAC_MOVES sets the number of moves; the default is 100. With 100 or more, the test goes on until it has killed
each of the three at each step.
"""
import os
import unittest

import move_kit
import scenario  # isort: split
import coverage_kit
import harness

MOVES = 100
#: For the kills at steps that have passed between two polls.
EXTRA_MOVES_MAX = 100


class ManyMoves(unittest.TestCase):
    def test_no_acknowledged_point_is_lost(self):
        wanted = int(os.environ.get("ALMANAC_MOVES", MOVES))
        with scenario.Cluster(3, harness.QUICK) as cluster, move_kit.under_load(cluster) as moves:
            while moves.done < wanted:
                # The shortest steps can pass between two polls; their faults are then tried again, last.
                fault = min(move_kit.FAULTS, key=lambda each: (moves.tried[each], moves.kills[each]))
                moves.wave(min(move_kit.WAVE, wanted - moves.done), fault)
                moves.check()
            for fault in move_kit.FAULTS if wanted >= MOVES else []:
                while not moves.kills[fault] and moves.done < wanted + EXTRA_MOVES_MAX:
                    moves.wave(1, fault)
                    moves.check()
            name = "kill of the {0[1]} at {0[0]}".format
            counts = {name(fault): count for fault, count in moves.kills.items()}
            counts |= {"move": moves.done, "acknowledged point": sum(len(load.acknowledged) for load in moves.loads)}
            coverage_kit.report(counts, [*map(name, move_kit.FAULTS), "move", "acknowledged point"], wanted >= MOVES)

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
