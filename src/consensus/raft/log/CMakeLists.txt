# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(raft_log
  SOURCES active_segment.cc block_writer.cc log_image.cc log_recovery.cc segment_format.cc
    segment_scan.cc segmented_log.cc spare_segment.cc
  DEPS almanac_consensus)
almanac_test(raft_log_test PROGRAM property_tests OPTIMIZED TIER slow
  SOURCES log_damage_test.cc log_power_test.cc log_random_test.cc segmented_log_test.cc
  DEPS almanac_raft_log almanac_testing)
almanac_test(raft_log_disk_test PROGRAM consensus_tests
  SOURCES log_disk_test.cc
  DEPS almanac_raft_log almanac_testing
  LABELS unit disk)
almanac_test(raft_log_background_test PROGRAM consensus_tests PRESETS release asan tsan
  SOURCES log_background_test.cc
  DEPS almanac_raft_log almanac_testing
  LABELS unit concurrent)
