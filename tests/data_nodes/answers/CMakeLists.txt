# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(moving_answers_test TIMEOUT 1800 FAKE all REAL release)
almanac_scenario(placement_test TIMEOUT 900 FAKE all REAL real)
almanac_scenario(defaults_test TIMEOUT 600 FAKE slow REAL real)
almanac_scenario(truncation_test TIMEOUT 120 FAKE quick REAL real)
# The fake computes no query results.
almanac_scenario(answers_test TIMEOUT 3600 REAL release)
almanac_scenario(gateways_test TIMEOUT 240 FAKE quick LABELS static ARGS Reads)
almanac_scenario(gateway_changes_test SCRIPT gateways_test TIMEOUT 400 FAKE release
                 ARGS NewLeader TwoReturns UnknownQueues DownMembers Reports)
almanac_scenario(gateways_test TIMEOUT 400 REAL real LABELS static)
almanac_scenario(gateway_streams_test TIMEOUT 1200 REAL release)
almanac_scenario(gateway_queries_test SCRIPT generated_queries_test TIMEOUT 2400 REAL release ARGS Healthy Faults)
almanac_scenario(gateway_kills_test SCRIPT generated_queries_test TIMEOUT 2400 REAL all ARGS HundredKills)
