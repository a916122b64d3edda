# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(catching_up_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(continuous_queries_test TIMEOUT 1800 FAKE ci REAL release)
almanac_sample(real_nodes_continuous_queries_test TIER real ARGS -k its_gateway)
almanac_scenario(former_holders_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(undecided_test TIMEOUT 300 FAKE slow REAL release)
almanac_scenario(haproxy_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(lost_handoff_test TIMEOUT 3600 FAKE all REAL all)
almanac_sample(real_nodes_lost_handoff_test TIER release LABELS turn:3 ENVIRONMENT ALMANAC_ROUNDS=3)
almanac_scenario(maintenance_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(missed_writes_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(rare_runs_test TIMEOUT 900 FAKE release REAL release)
# The fake computes no query results, and has no TLS.
almanac_scenario(quick_return_test TIMEOUT 3600 REAL release)
# It needs a core, because HAProxy takes a node out if a TLS handshake needs a second.
almanac_scenario(reboot_test TIMEOUT 3600 REAL all PROCESSORS 1)
almanac_sample(real_nodes_reboot_test TIER release ENVIRONMENT ALMANAC_DOWNTIME=15 ALMANAC_ROUNDS=1)
# The fake's continuous queries compute no results.
almanac_scenario(fills_test TIMEOUT 1200 REAL release)
almanac_sample(real_nodes_fills_test TIER real ARGS -k lost_queue -k last_write -k failed_to_store)
almanac_scenario(recompute_test TIMEOUT 1800 REAL release)
almanac_sample(real_nodes_recompute_test TIER real ARGS -k days_of -k setting_off)
almanac_scenario(returns_test TIMEOUT 1800 REAL all)
almanac_sample(real_nodes_returns_test TIER release LABELS turn:2 ENVIRONMENT ALMANAC_MINUTES=2)
almanac_scenario(leader_changes_test TIMEOUT 1800 REAL all)
almanac_sample(real_nodes_leader_changes_test TIER release LABELS turn:3 ENVIRONMENT ALMANAC_ROUNDS=2)
almanac_scenario(site_outage_test TIMEOUT 1800 REAL all)
almanac_sample(real_nodes_site_outage_test TIER release LABELS turn:3 ARGS -k ThreeHosts -k lease_dies)
