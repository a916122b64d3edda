# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario_row(site_kit_test distance_test TIER release TIMEOUT 120 LABELS cluster ARGS Kit)
almanac_scenario(distance_test TIMEOUT 300 FAKE all REAL release ARGS Costs)
almanac_scenario(early_expiry_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(rebuild_mishaps_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(sick_machine_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(sick_server_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(tool_elections_test TIMEOUT 1200 FAKE all REAL all)
almanac_sample(real_nodes_tool_elections_test TIER real ENVIRONMENT ALMANAC_ELECTIONS=10)
almanac_sample(real_nodes_tool_elections_test TIER release ENVIRONMENT ALMANAC_ELECTIONS=20)
almanac_scenario(wrong_clock_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(distant_uploads_test SCRIPT distance_test TIMEOUT 600 REAL release ARGS Uploads)
almanac_scenario(sites_test TIMEOUT 1500 REAL release)
