# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(datanode
  SOURCES data_node_rpc.cc data_node_status.cc diagnosis.cc held_shards.cc node_json.cc node_link.cc throttle.cc
  DEPS almanac_wire almanac_http_client
  PRIVATE_DEPS almanac_http_identify almanac_http_json)

almanac_test(data_node_rpc_test SOURCES data_node_rpc_test.cc
             DEPS almanac_kit_sockets almanac_datanode LABELS concurrent)
