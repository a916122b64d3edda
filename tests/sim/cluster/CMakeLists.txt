# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Whole clusters in one thread: the real server, the real client, simulated machines.
include_directories(${CMAKE_CURRENT_SOURCE_DIR}/..)
almanac_library(sim_cluster
  SOURCES cluster_workload.cc history.cc raft_loop.cc raft_loop_peers.cc sim_announcer.cc sim_client.cc
          sim_operator.cc sim_probe.cc sim_recovery.cc sim_server.cc
  DEPS almanac_daemon almanac almanac_sim_http almanac_testing GTest::gtest)
almanac_test(cluster_seeds_test TIER all PRESETS release SOURCES cluster_seeds_test.cc ../seeds_main.cc
  DEPS almanac_sim_cluster LABELS sim TIMEOUT 1800 OPTIMIZED)
almanac_require_coverage(cluster_seeds_test)
almanac_sample(cluster_seeds_test TIER slow ARGS --first 100)
almanac_sample(cluster_seeds_test TIER ci ARGS --seeds 101..400)
math(EXPR first_seed "200 * ${ALMANAC_SAMPLE_TENTH} + 1")
almanac_sample(cluster_seeds_test TIER release ARGS --from ${first_seed} --first 200)
target_compile_definitions(cluster_seeds_test PRIVATE
  ALMANAC_SIM_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt")

almanac_test(cluster_joining_sim_test TIER slow PRESETS release
  SOURCES cluster_following_test.cc cluster_joining_test.cc cluster_placement_test.cc
          cluster_readmission_test.cc ../quiet_main.cc
  DEPS almanac_sim_cluster LABELS sim TIMEOUT 300 OPTIMIZED)

# The same with planted bugs: whatever source has one is compiled once more with its switch, and taken in place of
# the one in its library.
add_library(almanac_planted OBJECT planted.cc ${ALMANAC_PLANTED_SOURCES})
target_compile_definitions(almanac_planted PRIVATE ALMANAC_PLANTED)
target_compile_options(almanac_planted PRIVATE ${ALMANAC_WARNINGS})
target_link_libraries(almanac_planted PUBLIC almanac_daemon almanac almanac_raft_log)
almanac_precompile(almanac_planted almanac_common_headers)
almanac_test(cluster_teeth_test TIER ci PRESETS release SOURCES cluster_teeth_test.cc hunt.cc
  DEPS almanac_planted almanac_sim_cluster LABELS sim TIMEOUT 900)

# Ordinary test programs, linked again with the planted objects, for the bugs that the simulation does not catch.
add_executable(planted_cases)
foreach(test absences_test admission_test job_faults_test raft_log_test raft_scenarios_test shard_jobs_test)
  get_target_property(program ${test} ALMANAC_PROGRAM)
  target_sources(planted_cases PRIVATE $<TARGET_OBJECTS:${program}>)
  target_link_libraries(planted_cases PRIVATE $<TARGET_PROPERTY:${program},LINK_LIBRARIES>)
endforeach()
target_link_libraries(planted_cases PRIVATE almanac_planted)
target_link_options(planted_cases PRIVATE $<TARGET_PROPERTY:raft_scenarios_test,LINK_OPTIONS>)
set_target_properties(planted_cases PROPERTIES LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_dependencies(cluster_teeth_test planted_cases)

# The server with planted bugs, for the control of tests/data_nodes/jobs/moves_test.py. Never installed.
add_executable(influxd-meta-planted $<TARGET_OBJECTS:influxd-meta>)
target_link_libraries(influxd-meta-planted PRIVATE almanac_planted almanac_influxd_meta)
if(NOT ALMANAC_SANITIZE)
  target_link_libraries(influxd-meta-planted PRIVATE mimalloc)
endif()
set_target_properties(influxd-meta-planted PROPERTIES LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
