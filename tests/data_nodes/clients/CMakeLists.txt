# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(routing_test TIMEOUT 400 FAKE slow REAL real)
almanac_scenario(routing_faults_test TIMEOUT 900 REAL release)
almanac_scenario(permissions_test TIMEOUT 400 REAL real)
almanac_scenario(delete_conditions_test TIMEOUT 400 REAL real)
almanac_scenario(transparency_test TIMEOUT 400 REAL real)
almanac_scenario(schema_changes_test TIMEOUT 900 REAL real)
almanac_scenario(real_clients_test TIMEOUT 400 REAL release)
