# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_verify SOURCES check_schedule.cc replica_check.cc verifier.cc verifier_repairs.cc
  DEPS almanac_server_census almanac_server_config almanac_server_placement almanac_server_shards)
