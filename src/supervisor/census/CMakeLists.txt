# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_census
  SOURCES activity_watch.cc census.cc census_calls.cc census_report.cc disk_identity.cc inventory.cc job_history.cc
          presence.cc queue_watch.cc shard_notes.cc space.cc unowned_copies.cc usage.cc write_watch.cc
  DEPS almanac_datanode almanac_store)

almanac_test(census_test PROGRAM shard_tests PRESETS release asan tsan
  SOURCES disk_identity_test.cc presence_test.cc space_test.cc
  DEPS almanac_supervisor_census almanac_testing)
