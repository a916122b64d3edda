# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_disks SOURCES refill_plan.cc return_watch.cc
  DEPS almanac_supervisor_census almanac_supervisor_ledger almanac_supervisor_jobs)
almanac_test(refills_test PROGRAM shard_tests
  SOURCES refills_test.cc DEPS almanac_supervisor_disks almanac_sim_shards LABELS sim)
