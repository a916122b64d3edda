# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_planner
  SOURCES balance.cc board.cc planner.cc self_heal.cc
  DEPS almanac_base)

almanac_library(server_placement SOURCES capacity.cc layout_of.cc DEPS almanac_server_planner almanac_server_census)

almanac_test(planner_test SOURCES planner_test.cc self_heal_test.cc capacity_test.cc DEPS almanac_server_placement)
