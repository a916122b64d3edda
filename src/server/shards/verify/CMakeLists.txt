# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_verify
  SOURCES backlog.cc check_schedule.cc delete_watch.cc verifier.cc verifier_records.cc verifier_repairs.cc
  DEPS almanac_server_census almanac_server_config almanac_server_losses almanac_server_placement almanac_server_shards)
almanac_test(verify_test PROGRAM shard_tests
  SOURCES delete_watch_test.cc verify_test.cc DEPS almanac_server_verify almanac_testing)
