# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_census
  SOURCES absence_sightings.cc activity_watch.cc catch_up_watch.cc census.cc census_calls.cc census_report.cc disk_identity.cc inventory.cc job_history.cc
          copy_review.cc file_notes.cc handoff_losses.cc shard_review.cc
          shard_notes.cc missed_writes.cc presence.cc queue_watch.cc unowned_copies.cc usage.cc write_watch.cc
  DEPS almanac_datanode almanac_store)

almanac_test(census_test PROGRAM shard_tests PRESETS release asan tsan
  SOURCES activity_watch_test.cc disk_identity_test.cc file_notes_test.cc handoff_losses_test.cc presence_test.cc
  DEPS almanac_supervisor_census almanac_testing)
