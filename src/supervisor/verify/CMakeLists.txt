# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_verify
  SOURCES backlog.cc check_schedule.cc delete_watch.cc loss_watch.cc verifier.cc verifier_records.cc verifier_repairs.cc
  DEPS almanac_supervisor_census almanac_supervisor_gateways almanac_server_config almanac_supervisor_ledger almanac_supervisor_placement almanac_supervisor_jobs)
almanac_test(verify_test PROGRAM shard_tests
  SOURCES delete_watch_test.cc verify_test.cc DEPS almanac_supervisor_verify almanac_testing)
