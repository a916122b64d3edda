# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# `influxd-meta import` and `recover`: commands on the directory of a stopped server.
almanac_library(offline
  SOURCES import.cc import_source.cc offline.cc recover.cc
  DEPS almanac_http_client almanac_raft_node almanac_store
  PRIVATE_DEPS almanac_http_identify almanac_http_json almanac_sha256 almanac_wire)
almanac_test(recover_unit_test PROGRAM state_tests
  SOURCES import_test.cc recover_test.cc DEPS almanac_offline almanac_testing almanac_wire)
