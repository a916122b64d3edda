# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_failover SOURCES clock_check.cc disk_check.cc failover.cc follow_check.cc order_check.cc
  handover_check.cc
  DEPS almanac_server_watch)
almanac_test(failover_test PROGRAM server_tests
  SOURCES failover_test.cc handover_check_test.cc DEPS almanac_server_failover)
