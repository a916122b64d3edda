# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(datanode
  SOURCES backup_response.cc flush_proof.cc node_observer.cc upload_gate.cc upload_interrupter.cc copy_signs.cc marker.cc running_deletes.cc
          client.cc data_node_status.cc diagnosis.cc dialer.cc fan_out.cc handoff.cc held_shards.cc http_address.cc kept_connections.cc page_decoder.cc
          node_statistics.cc point_encoder.cc query_response.cc queue_positions.cc shard_stream.cc spare_dialer.cc throttle.cc upload.cc witness.cc
  DEPS almanac_wire almanac_http_client almanac_tsm
  PRIVATE_DEPS almanac_http_identify almanac_http_json ZLIB::ZLIB)

almanac_test(datanode_test PROGRAM tool_tests PRESETS release asan tsan
  SOURCES client_test.cc handoff_test.cc http_address_test.cc point_encoder_test.cc spare_threads_test.cc
             DEPS almanac_kit_sockets almanac_test_data_node almanac_datanode LABELS concurrent)
almanac_test(slow_nodes_test PROGRAM tool_tests
  SOURCES node_observer_test.cc slow_nodes_test.cc spare_dialer_test.cc
  DEPS almanac_sim almanac_test_node_codec almanac_datanode LABELS sim)
