# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(gap_soak_test TIMEOUT 3600 REAL all)
almanac_sample(real_nodes_gap_soak_test TIER release LABELS turn:3 ENVIRONMENT ALMANAC_FAULTS=8 ALMANAC_REBOOTS=9)
almanac_scenario(repair_soak_test TIMEOUT 5400 REAL all PROCESSORS 2)
# It is also skipped without ALMANAC_REFERENCE_META.
almanac_scenario(healthy_day_test TIMEOUT 2400 REAL all)
math(EXPR first "${ALMANAC_SAMPLE_SEED} / 100 % 2 * 2")
math(EXPR second "${first} + 1")
almanac_sample(real_nodes_healthy_day_test TIER release LABELS turn:1 ENVIRONMENT "ALMANAC_DAYS=${first} ${second}")
