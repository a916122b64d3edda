# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_shards SOURCES job_driver.cc job_store.cc next_action.cc shard_io.cc sweep.cc
  DEPS almanac_server_config almanac_server_census almanac_server_merge almanac_store)
almanac_test(shard_jobs_test SOURCES job_driver_test.cc job_simulation_test.cc DEPS almanac_sim_shards LABELS sim)

add_subdirectory(copies)
add_subdirectory(orders)
