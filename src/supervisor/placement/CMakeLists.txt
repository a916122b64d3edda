# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_planner
  SOURCES balance.cc balance_databases.cc board.cc board_moves.cc homes.cc plan_notes.cc planner.cc policy_counts.cc
          rebalance.cc room.cc self_heal.cc spread.cc
  DEPS almanac_supervisor_fitness)

almanac_library(supervisor_placement SOURCES capacity.cc layout_of.cc recent_rebalances.cc
  DEPS almanac_supervisor_planner almanac_supervisor_census)

almanac_test(planner_test PROGRAM shard_tests
  SOURCES conflicts_test.cc homes_test.cc planner_test.cc rebalance_test.cc self_heal_test.cc capacity_test.cc DEPS almanac_supervisor_placement)
