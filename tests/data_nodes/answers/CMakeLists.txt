# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(moving_answers_test TIMEOUT 3600 FAKE all REAL all)
almanac_sample(real_nodes_moving_answers_test TIER release
               ARGS -k both_homes -k cancelled -k a_heal -k Refills -k one_replica_and_tls -k *two_replicas -k LastOwners
                    -k OldVolumes -k Costs)
almanac_scenario(placement_test TIMEOUT 900 FAKE all REAL real)
almanac_scenario(defaults_test TIMEOUT 600 FAKE slow REAL real)
almanac_scenario(truncation_test TIMEOUT 120 FAKE quick REAL real)
almanac_scenario(gateways_test TIMEOUT 240 FAKE quick LABELS static ARGS Reads)
almanac_scenario(gateway_changes_test SCRIPT gateways_test TIMEOUT 400 FAKE all
                 ARGS NewLeader TwoReturns UnknownQueues DownMembers)
almanac_scenario(gateways_test TIMEOUT 400 REAL real LABELS static)
# The fake computes no query results.
almanac_scenario(answers_test TIMEOUT 3600 REAL all)
almanac_sample(real_nodes_answers_test TIER release ARGS -k Together -k *one_replica -k two_replicas_and_tls -k control)
almanac_scenario(gateway_streams_test TIMEOUT 1200 REAL release)
almanac_scenario(gateway_queries_test SCRIPT generated_queries_test TIMEOUT 2400 REAL all ARGS Healthy Faults)
almanac_sample(real_nodes_gateway_queries_test TIER release LABELS turn:2 ARGS -k control -k and_tls)
almanac_scenario(gateway_kills_test SCRIPT generated_queries_test TIMEOUT 2400 REAL all ARGS HundredKills)
