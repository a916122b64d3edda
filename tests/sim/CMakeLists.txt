# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Whole groups in the stepped simulator: scenarios, traps with their guards on and off, random faults from seeds.

# The test and its samples must run enough seeds to check their coverage. Under a sanitizer, they may run fewer.
function(almanac_require_coverage test)
  if(TEST ${test} AND NOT ALMANAC_SANITIZE)
    set_property(TEST ${test} APPEND PROPERTY FAIL_REGULAR_EXPRESSION "Coverage was not checked")
  endif()
endfunction()

set(trap_sources
  scenario.cc trap_scenarios_adapter.cc trap_scenarios_calls.cc trap_scenarios_engine.cc)
almanac_test(raft_scenarios_test
  SOURCES quiet_main.cc raft_scenarios_disk_test.cc raft_scenarios_failover_test.cc raft_scenarios_membership_test.cc
          raft_scenarios_long_work_test.cc raft_scenarios_test.cc raft_traps_test.cc ${trap_sources}
  DEPS almanac_sim LABELS sim TIMEOUT 120 OPTIMIZED)
# ASan would take minutes for these seeds, and the scenarios and guards run the same code.
almanac_test(raft_seeds_test TIER release PRESETS release SOURCES raft_seeds_test.cc raft_workload.cc seeds_main.cc
  DEPS almanac_sim LABELS sim TIMEOUT 600 OPTIMIZED)
almanac_require_coverage(raft_seeds_test)
almanac_sample(raft_seeds_test TIER quick ARGS --first 100)
target_compile_definitions(raft_seeds_test PRIVATE
  ALMANAC_SIM_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt")
almanac_test(raft_guards_test TIER slow SOURCES raft_guards_test.cc raft_workload.cc ${trap_sources}
  DEPS almanac_sim_guard_switches LABELS sim TIMEOUT 120 OPTIMIZED)
almanac_test(exactly_once_seeds_test TIER slow SOURCES quiet_main.cc exactly_once_seeds_test.cc
  DEPS almanac_sim almanac_store almanac_wire LABELS sim TIMEOUT 300 OPTIMIZED)
add_subdirectory(cluster)
