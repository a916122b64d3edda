# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
set(raft_sources
  apply_queue.cc engine_handle.cc membership.cc proposals.cc raft_core.cc reads.cc ready_loop.cc snapshotting.cc
  transfer.cc write_queue.cc)
almanac_library(raft SOURCES ${raft_sources} DEPS almanac_consensus PRIVATE_DEPS almanac_engine)
foreach(part log snapshot transport node)
  add_subdirectory(${part})
endforeach()
almanac_test(raft_test PROGRAM consensus_tests
  SOURCES large_appends_test.cc snapshotting_test.cc write_queue_test.cc
  DEPS almanac_raft almanac_sim)
if(ALMANAC_TESTS)
  # The same sources with every guard switchable, for the tests that show what each is for.
  almanac_library(raft_guard_switches SOURCES ${raft_sources}
    DEPS almanac_consensus PRIVATE_DEPS almanac_engine_guard_switches)
  target_compile_definitions(almanac_raft_guard_switches PUBLIC ALMANAC_GUARD_SWITCHES)
endif()
