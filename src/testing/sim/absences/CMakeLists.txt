# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_test(absences_test OPTIMIZED SOURCES absences_test.cc LABELS sim
  DEPS almanac_gateway almanac_http_json almanac_server_supervisor almanac_sim_http almanac_testing)
if(ALMANAC_TESTS AND NOT ALMANAC_SANITIZE)
  add_custom_target(absence_seeds_test)
  add_dependencies(absence_seeds_test absences_test)
  almanac_test_row(absence_seeds_test "sim;long" 3600 absences_test --gtest_filter=*AtRandom)
  set_tests_properties(absence_seeds_test PROPERTIES ENVIRONMENT ALMANAC_SEEDS=10000)
endif()
