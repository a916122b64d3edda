# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_losses SOURCES loss_rules.cc loss_watch.cc shard_ledger.cc
  DEPS almanac_supervisor_census almanac_supervisor_jobs)
almanac_test(losses_test PROGRAM shard_tests
  SOURCES doubts_test.cc loss_rules_test.cc DEPS almanac_supervisor_losses almanac_testing)
