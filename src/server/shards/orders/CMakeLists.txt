# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_orders
  SOURCES adoption.cc awaited_job.cc evacuation.cc holdings.cc self_healer.cc shard_moves.cc job_starter.cc
          plan_warnings.cc reachability.cc settled_census.cc stray_tasks.cc whole_moves.cc
  DEPS almanac_server_disks almanac_server_membership almanac_server_placement almanac_server_shards almanac_server_verify)

almanac_test(shard_moves_test PROGRAM shard_tests PRESETS release asan tsan
  SOURCES shard_moves_test.cc DEPS almanac_server_orders almanac_testing)
