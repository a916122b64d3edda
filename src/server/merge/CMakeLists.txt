# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_merge
  SOURCES merge_pass.cc node_link.cc shard_copy.cc shard_join.cc tcp_data_path.cc
  DEPS almanac_datanode
  PRIVATE_DEPS almanac_http_json)
almanac_test(merge_test SOURCES merge_pass_test.cc
             DEPS almanac_server_merge almanac_test_data_node)
