# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_jobs SOURCES driver/best_donor.cc driver/job_advance.cc driver/job_driver.cc job_store.cc driver/node_probes.cc removal_window.cc driver/shard_io.cc driver/sweep.cc driver/task_gates.cc driver/task_work.cc
  driver/job_verdicts.cc replica_check.cc driver/shard_io_indexes.cc driver/shard_io_probe.cc driver/task_turns.cc steps/round_steps.cc
  steps/disk_steps.cc steps/fill_steps.cc steps/index_steps.cc steps/move_steps.cc steps/refill_steps.cc steps/repair_steps.cc steps/retire_steps.cc steps/step_replay.cc
  driver/job_transfers.cc driver/task_meters.cc
  DEPS almanac_supervisor_census almanac_server_config almanac_supervisor_placement almanac_store)
almanac_test(shard_jobs_test PROGRAM shard_tests
  SOURCES driver/busy_moves_test.cc driver/database_moves_test.cc driver/heal_order_test.cc driver/index_jobs_test.cc driver/job_driver_test.cc driver/job_simulation_test.cc driver/long_transfers_test.cc driver/sick_nodes_test.cc driver/sweep_test.cc DEPS almanac_sim_shards LABELS sim)
almanac_sanitizer_sample(shard_jobs_test 3)
almanac_test(job_patience_test PROGRAM shard_tests
  SOURCES driver/job_patience_test.cc driver/probe_test.cc DEPS almanac_sim_shards LABELS sim)
almanac_test(job_advance_test PROGRAM shard_tests
  SOURCES driver/job_advance_test.cc DEPS almanac_supervisor_jobs)
