# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Assembles the server from its parts.
almanac_library(daemon
  SOURCES admin_parts.cc data_node_parts.cc directory_watch.cc membership_parts.cc meta_node.cc meta_server.cc
          process_limits.cc raft_replicas.cc read_parts.cc tls_parts.cc
  DEPS almanac_admin almanac_offline almanac_raft_node almanac_server_api almanac_server_config almanac_supervisor_copies almanac_supervisor almanac_server_upgrade)
almanac_test(daemon_test PROGRAM foundation_tests
  SOURCES directory_watch_test.cc stop_limit_test.cc tick_pace_test.cc
  DEPS almanac_daemon almanac_testing)
