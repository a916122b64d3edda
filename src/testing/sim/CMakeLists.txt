# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
set(sim_sources
  checker.cc event_queue.cc fiber.cc fiber_scheduler.cc group.cc group_links.cc machines.cc member.cc network.cc raft_message.cc
  sim_log.cc sim_snapshots.cc trace.cc world.cc)
# Fortified jumps take one to another stack for an error; and the common headers were compiled with them.
set_source_files_properties(fiber.cc PROPERTIES COMPILE_OPTIONS -U_FORTIFY_SOURCE SKIP_PRECOMPILE_HEADERS ON
                            SKIP_UNITY_BUILD_INCLUSION ON)
almanac_library(sim SOURCES ${sim_sources} DEPS almanac_raft)
# What only simulated processes need.
almanac_library(sim_http SOURCES http.cc DEPS almanac_sim almanac_http_client)
almanac_library(sim_shards
  SOURCES shard_world.cc supervised/cluster.cc supervised/host.cc supervised/hosts.cc supervised/server.cc
  DEPS almanac_gateway almanac_http_json almanac_sim_http almanac_supervisor almanac_supervisor_orders almanac_testing)
almanac_library(sim_jobs SOURCES job_checker.cc job_scenario.cc sim_disks.cc DEPS almanac_sim_shards)
if(ALMANAC_TESTS)
  # The same simulator over the adapter whose guards can be switched off.
  almanac_library(sim_guard_switches SOURCES ${sim_sources} DEPS almanac_raft_guard_switches)
endif()
almanac_test(job_faults_test TIER slow SOURCES job_faults_test.cc job_regressions_test.cc DEPS almanac_sim_jobs LABELS sim)
almanac_test(fill_simulation_test SOURCES fill_simulation_test.cc DEPS almanac_supervisor_gaps almanac_testing LABELS sim)
almanac_sanitizer_sample(fill_simulation_test 2)
# Enough seeds for the assertion on coverage. Under a sanitizer they would take too long.
if(ALMANAC_TESTS AND NOT ALMANAC_SANITIZE)
  almanac_test_row(job_seeds_test TIER release LABELS sim TIMEOUT 1800 ENVIRONMENT ALMANAC_SEEDS=10000
                   COMMAND job_faults_test --gtest_filter=JobFaults.NoJobActsOnEvidenceFromAnotherDisk)
  almanac_sample(job_seeds_test TIER ci ENVIRONMENT ALMANAC_SECONDS=120)
  set_property(TEST job_seeds_test APPEND PROPERTY FAIL_REGULAR_EXPRESSION "Coverage was not checked")
endif()
