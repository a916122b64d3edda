# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_shards SOURCES best_donor.cc job_advance.cc job_driver.cc job_store.cc node_probes.cc removal_window.cc shard_io.cc sweep.cc task_gates.cc task_work.cc
  job_verdicts.cc replica_check.cc shard_io_indexes.cc task_turns.cc steps/round_steps.cc
  steps/disk_steps.cc steps/fill_steps.cc steps/index_steps.cc steps/move_steps.cc steps/refill_steps.cc steps/repair_steps.cc steps/retire_steps.cc steps/step_replay.cc
  job_transfers.cc task_meters.cc
  DEPS almanac_server_census almanac_server_config almanac_server_placement almanac_store)
almanac_test(shard_jobs_test PROGRAM shard_tests
  SOURCES busy_moves_test.cc database_moves_test.cc index_jobs_test.cc job_driver_test.cc job_simulation_test.cc long_transfers_test.cc sick_nodes_test.cc sweep_test.cc DEPS almanac_sim_shards LABELS sim)
almanac_test(job_patience_test PROGRAM shard_tests
  SOURCES job_patience_test.cc DEPS almanac_sim_shards LABELS sim)
almanac_test(job_advance_test PROGRAM shard_tests
  SOURCES job_advance_test.cc DEPS almanac_server_shards)

add_subdirectory(copies)
add_subdirectory(disks)
add_subdirectory(losses)
add_subdirectory(orders)
add_subdirectory(verify)
