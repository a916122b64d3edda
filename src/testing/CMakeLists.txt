# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(testing
  SOURCES faulty_file_system.cc single_node_consensus.cc temporary_directory.cc
  DEPS almanac_base almanac_consensus)
add_subdirectory(sim)
almanac_test(storage_format_test PROGRAM state_tests
  SOURCES storage_format_test.cc
  DEPS almanac_raft_log almanac_raft_snapshot almanac_store almanac_testing
  DEFINITIONS ALMANAC_STORAGE_FORMAT="${CMAKE_SOURCE_DIR}/docs/internals/storage_format.md")
add_subdirectory(cluster)
add_subdirectory(data_node)
add_subdirectory(kits)
add_subdirectory(sim/absences)
