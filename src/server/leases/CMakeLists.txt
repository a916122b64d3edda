# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_leases SOURCES leases.cc querier_advice.cc querier_facts.cc querier_roster.cc querier_rule.cc querier_turns.cc
  DEPS almanac_supervisor_fitness almanac_store)
almanac_test(leases_test PROGRAM server_tests PRESETS release asan tsan
  SOURCES absent_sender_test.cc leases_test.cc querier_rule_test.cc DEPS almanac_server_leases almanac_testing)
almanac_test(querier_turns_test TIER slow SOURCES querier_turns_test.cc DEPS almanac_server_leases LABELS sim OPTIMIZED)
