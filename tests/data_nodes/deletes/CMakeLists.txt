# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(delete_histories_test SCRIPT histories_test TIMEOUT 3600 REAL all PROCESSORS 2)
almanac_sample(real_nodes_delete_histories_test TIER release LABELS one-in:12 ENVIRONMENT ALMANAC_HISTORIES=16)
almanac_scenario(delete_faults_test SCRIPT faults_test TIMEOUT 3600 REAL all)
almanac_sample(real_nodes_delete_faults_test TIER release LABELS one-in:6 ENVIRONMENT ALMANAC_FAULTS=3)
almanac_scenario(delete_requests_test SCRIPT statements_test TIMEOUT 400 REAL real ARGS Requests)
almanac_scenario(delete_statements_test SCRIPT statements_test TIMEOUT 1200 REAL release ARGS Points Obstacles Drops)
almanac_scenario(delete_costs_test SCRIPT statements_test TIMEOUT 900 REAL release LABELS turn:2 ARGS Costs)
almanac_scenario(delete_manual_test SCRIPT manual_test TIMEOUT 200 REAL real)
