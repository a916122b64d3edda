# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_ledger SOURCES ledger.cc shard_ledger.cc
  DEPS almanac_supervisor_jobs almanac_supervisor_losses)
almanac_test(ledger_test PROGRAM shard_tests
  SOURCES doubts_test.cc loss_rules_test.cc DEPS almanac_supervisor_ledger almanac_testing)
