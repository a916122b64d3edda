# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_maintenance SOURCES maintenance_step.cc querier_wait.cc stop_check.cc
  DEPS almanac_server_health almanac_server_leases)
almanac_test(stop_check_test PROGRAM shard_tests
  SOURCES stop_check_test.cc DEPS almanac_server_maintenance)
