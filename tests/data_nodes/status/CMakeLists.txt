# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(advice_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(everyday_advice_test TIMEOUT 400 REAL real)
almanac_scenario(busy_shards_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(vanished_server_test TIMEOUT 600 REAL release)
almanac_scenario(conditions_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario_row(endings_test endings_test TIER quick TIMEOUT 60 LABELS cluster)
almanac_scenario(hidden_losses_test TIMEOUT 600 FAKE ci REAL release)
almanac_scenario(incidents_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(harmless_reads_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(replica_health_test TIMEOUT 180 FAKE quick REAL quick real FAKE_PRESETS release tsan)
almanac_scenario(status_test TIMEOUT 240 FAKE slow REAL slow FAKE_PRESETS release tsan)
almanac_scenario(status_faults_test TIMEOUT 2400 FAKE all REAL all)
# Each reason has one fault here.
almanac_sample(real_nodes_status_faults_test TIER release ARGS -k killed -k deadlock -k *.test_full_disk -k *.test_partition
               -k full_queue -k ports_hang -k fails_to_open -k only_copy -k clock)
almanac_scenario(status_proof_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(usage_test TIMEOUT 400 FAKE all REAL release)
if(ALMANAC_SANITIZE STREQUAL "thread")
  # The omitted case times the default schedule under a load with which an instrumented fake cannot keep up.
  set(cases -k Findings -k Secured -k a_pause_in_the_writes)
endif()
almanac_scenario(verification_test TIMEOUT 900 FAKE release REAL release FAKE_PRESETS release tsan ARGS ${cases})
almanac_scenario(wide_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(loopback_address_test TIMEOUT 300 FAKE all REAL release)
# The fake computes no continuous queries.
almanac_scenario(ordinary_life_test TIMEOUT 1500 REAL all)
almanac_sample(real_nodes_ordinary_life_test TIER release LABELS turn:3 ENVIRONMENT ALMANAC_MINUTES=10)
almanac_scenario(doubts_test TIMEOUT 900 REAL release)
almanac_scenario(unfit_nodes_test TIMEOUT 1200 REAL release)
almanac_scenario(status_alarms_test TIMEOUT 1200 REAL release)
almanac_scenario(status_mistakes_test TIMEOUT 900 REAL real)
