# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What Consensus promises: of the fake that unit tests use, the stepped core, the live node alike.
if(TARGET almanac_raft_node)
  almanac_test(consensus_contract_test PROGRAM consensus_tests TIER slow PRESETS release asan tsan
    SOURCES journal.cc leadership_contract_test.cc live_group.cc membership_contract_test.cc
            ordering_contract_test.cc simulated_group.cc single_group.cc
    DEPS almanac_raft_node almanac_sim almanac_testing
    LABELS contract concurrent TIMEOUT 300)
endif()
