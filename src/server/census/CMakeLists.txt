# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_census
  SOURCES census.cc census_report.cc handoff_watch.cc inventory.cc shard_map.cc unowned_copies.cc
  DEPS almanac_datanode almanac_server_announcements almanac_store)

almanac_test(census_test SOURCES census_test.cc handoff_watch_test.cc shard_map_test.cc
  DEPS almanac_server_census almanac_testing)
