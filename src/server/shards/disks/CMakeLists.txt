# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_disks SOURCES refill_plan.cc return_watch.cc unseen_copies.cc
  DEPS almanac_server_census almanac_server_losses almanac_server_shards)
almanac_test(refills_test PROGRAM shard_tests
  SOURCES refills_test.cc DEPS almanac_server_disks almanac_sim_shards LABELS sim)
