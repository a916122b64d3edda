# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_scenario(old_buckets_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(old_tools_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(stop_all_test TIMEOUT 400 FAKE slow REAL release)
almanac_scenario(upgrade_test TIMEOUT 900 FAKE all REAL release)
