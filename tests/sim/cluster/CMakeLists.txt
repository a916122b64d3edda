# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Whole clusters in one thread: the real server, the real client, simulated machines.
include_directories(${CMAKE_CURRENT_SOURCE_DIR}/..)
set(cluster_sources
  cluster_workload.cc history.cc raft_loop.cc raft_loop_peers.cc sim_announcer.cc sim_client.cc
  sim_operator.cc sim_probe.cc sim_recovery.cc sim_server.cc)
set(cluster_deps almanac_daemon almanac almanac_sim_http almanac_testing)
almanac_test(cluster_seeds_test SOURCES cluster_seeds_test.cc ../seeds_main.cc ${cluster_sources}
  DEPS ${cluster_deps} LABELS sim TIMEOUT 1800)
if(ALMANAC_TESTS)
  set_tests_properties(cluster_seeds_test PROPERTIES PROCESSORS 2)
endif()
target_compile_definitions(cluster_seeds_test PRIVATE
  ALMANAC_SIM_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt")

almanac_test(cluster_joining_sim_test SOURCES cluster_following_test.cc cluster_joining_test.cc cluster_placement_test.cc ../quiet_main.cc ${cluster_sources}
  DEPS ${cluster_deps} LABELS sim TIMEOUT 300)

# The same with planted bugs: whatever source has one is compiled once more with its switch, and taken in place of
# the one in its library.
execute_process(COMMAND grep -rlE --include=*.cc "PLANTED\\(" ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/apps
                OUTPUT_VARIABLE planted_sources OUTPUT_STRIP_TRAILING_WHITESPACE)
string(REPLACE "\n" ";" planted_sources "${planted_sources}")
list(SORT planted_sources)
# The planted files stand in for those of the libraries, which must be objects of their own for that.
if(NOT CMAKE_UNITY_BUILD)
  almanac_test(cluster_teeth_test
    SOURCES cluster_teeth_test.cc planted.cc ${planted_sources} ${cluster_sources}
    DEPS ${cluster_deps} almanac_raft_log LABELS sim TIMEOUT 900)
  target_compile_definitions(cluster_teeth_test PRIVATE ALMANAC_PLANTED)
endif()
