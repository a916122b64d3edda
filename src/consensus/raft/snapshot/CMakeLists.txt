# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(raft_snapshot
  SOURCES file_snapshot_store.cc snapshot_file_reader.cc snapshot_format.cc
  DEPS almanac_consensus)
almanac_test(raft_snapshot_test PROGRAM consensus_tests
  SOURCES file_snapshot_store_test.cc
  DEPS almanac_raft_snapshot almanac_testing)
