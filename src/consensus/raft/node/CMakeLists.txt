# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The live member: the adapter, its files and its peers on one thread.
almanac_library(raft_node
  SOURCES member_files.cc member_loop.cc raft_node.cc turn_log.cc
  DEPS almanac_raft almanac_raft_transport
  PRIVATE_DEPS almanac_raft_log almanac_raft_snapshot)
almanac_test(raft_node_test PROGRAM consensus_tests TIER slow PRESETS release asan tsan
  SOURCES commit_news_test.cc heard_peers_test.cc inbox_test.cc raft_node_test.cc
          slow_disk_test.cc snapshot_room_test.cc stall_watch_test.cc tick_schedule_test.cc
          pulse_test.cc turn_log_test.cc
  DEPS almanac_raft_node almanac_testing
  LABELS unit concurrent TIMEOUT 300)
