# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_orders
  SOURCES adoption.cc awaited_job.cc drains.cc evacuation.cc holdings.cc minimum_keeper.cc self_healer.cc shard_moves.cc job_starter.cc
          plan_warnings.cc reachability.cc settled_census.cc stray_tasks.cc whole_moves.cc
  DEPS almanac_supervisor_disks almanac_supervisor_placement almanac_supervisor_jobs almanac_supervisor_verify)

almanac_test(shard_moves_test PROGRAM shard_tests PRESETS release asan tsan
  SOURCES shard_moves_test.cc DEPS almanac_sim_shards)
