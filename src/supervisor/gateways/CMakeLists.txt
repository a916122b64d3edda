# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_gateways SOURCES delete_desk.cc down_members.cc leader_hints.cc query_routes.cc read_verdicts.cc verdict_desk.cc
  DEPS almanac_supervisor_fitness almanac_store)

almanac_test(read_verdicts_test PROGRAM shard_tests
  SOURCES delete_desk_test.cc routes_test.cc unowned_copies_test.cc site_outage_test.cc DEPS almanac_supervisor_gateways almanac_testing)
