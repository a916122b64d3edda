# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_test(absences_test OPTIMIZED TIER slow SOURCES absences_test.cc LABELS sim
  DEPS almanac_sim_shards)
almanac_sanitizer_sample(absences_test 3)
if(ALMANAC_TESTS AND NOT ALMANAC_SANITIZE)
  almanac_test_row(absence_seeds_test TIER all LABELS sim TIMEOUT 3600 ENVIRONMENT ALMANAC_SEEDS=10000
                   COMMAND absences_test --gtest_filter=*AtRandom)
  math(EXPR first_seed "1000 * ${ALMANAC_SAMPLE_TENTH} + 1")
  almanac_sample(absence_seeds_test TIER release ENVIRONMENT ALMANAC_FIRST_SEED=${first_seed} ALMANAC_SEEDS=1000)
endif()
