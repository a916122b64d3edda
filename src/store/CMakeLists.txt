# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(store
  SOURCES event_log.cc execute_and_wait.cc meta_directory.cc node_file.cc pending_outcomes.cc recovery.cc store.cc
          apply_cost.cc leader_term.cc reclaimer.cc
  DEPS almanac_base almanac_model almanac_consensus
  PRIVATE_DEPS almanac_wire Boost::json)
almanac_test(store_test PROGRAM state_tests PRESETS release asan tsan
  SOURCES deferred_apply_test.cc event_log_test.cc leader_term_test.cc store_test.cc DEPS almanac_store almanac_wire almanac_testing)
almanac_test(store_files_test PROGRAM state_tests
  SOURCES meta_directory_test.cc node_file_test.cc
  DEPS almanac_store almanac_testing)
