# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(backup_single_node_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(restore_choice_test TIMEOUT 300 FAKE all REAL real)
almanac_scenario(restore_cluster_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(restore_faults_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(restore_merge_test TIMEOUT 400 FAKE slow REAL slow)
almanac_scenario(restore_partial_test TIMEOUT 400 FAKE slow REAL slow real)
almanac_scenario(restore_points_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(restore_single_node_test TIMEOUT 300 FAKE slow REAL slow real)
almanac_scenario(stale_restore_test TIMEOUT 120 FAKE quick REAL quick real)
