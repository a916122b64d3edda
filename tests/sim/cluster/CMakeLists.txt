# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Whole clusters in one thread: the real server, the real client, simulated machines.
include_directories(${CMAKE_CURRENT_SOURCE_DIR}/..)
almanac_library(sim_cluster
  SOURCES cluster_workload.cc history.cc raft_loop.cc raft_loop_peers.cc sim_announcer.cc sim_client.cc
          sim_operator.cc sim_probe.cc sim_recovery.cc sim_server.cc
  DEPS almanac_daemon almanac almanac_sim_http almanac_testing GTest::gtest)
almanac_test(cluster_seeds_test SOURCES cluster_seeds_test.cc ../seeds_main.cc
  DEPS almanac_sim_cluster LABELS sim TIMEOUT 1800 OPTIMIZED)
set_tests_properties(cluster_seeds_test PROPERTIES PROCESSORS 2)
target_compile_definitions(cluster_seeds_test PRIVATE
  ALMANAC_SIM_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt")

almanac_test(cluster_joining_sim_test
  SOURCES cluster_following_test.cc cluster_joining_test.cc cluster_placement_test.cc ../quiet_main.cc
  DEPS almanac_sim_cluster LABELS sim TIMEOUT 300 OPTIMIZED)

# The same with planted bugs: whatever source has one is compiled once more with its switch, and taken in place of
# the one in its library.
almanac_test(cluster_teeth_test
  SOURCES cluster_teeth_test.cc planted.cc ${ALMANAC_PLANTED_SOURCES}
  DEPS almanac_sim_cluster almanac_raft_log LABELS sim TIMEOUT 900 OPTIMIZED)
target_compile_definitions(cluster_teeth_test PRIVATE ALMANAC_PLANTED)
