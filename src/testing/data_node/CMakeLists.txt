# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# A fake data node: in this process, and as a program that packages don't install.
if(ALMANAC_TESTS)
  almanac_library(test_node_codec SOURCES protocol/node_codec.cc DEPS almanac_wire)
  almanac_library(test_data_node
    SOURCES command_sender.cc control.cc data_node.cc data_node_joining.cc data_node_periods.cc data_node_shards.cc
            protocol/debug_vars.cc disk.cc live_data_node.cc meta_caller.cc metadata_view.cc poll_loop.cc rpc_session.cc session_link.cc
            users_port.cc statements/continuous_querier.cc data_node_points.cc statements/influxql.cc protocol/points.cc
            protocol/shard_writer.cc statements/statement_commands.cc statements/statement_listings.cc data_node_contents.cc
            data_node_deletes.cc protocol/peer_records.cc storage/plain_files.cc storage/shard_file.cc storage/shard_index.cc
            storage/shard_store.cc storage/stored_shard.cc
    DEPS almanac_tsm almanac_base almanac_model almanac_test_node_codec almanac_http almanac_http_client almanac_http_server almanac_tls
    PRIVATE_DEPS almanac_credentials almanac_http_json Boost::json)
  almanac_library(fake_data_node
    SOURCES options.cc
    DEPS almanac_test_data_node
    PRIVATE_DEPS tomlplusplus::tomlplusplus)
  almanac_program(almanac-fake-data-node SOURCES main.cc DEPS almanac_fake_data_node)
endif()
almanac_test(data_node_test PROGRAM tool_tests
  SOURCES data_node_test.cc
             DEPS almanac_kit_data_node almanac_test_data_node almanac_testing)
almanac_test(data_node_live_test PROGRAM tool_tests
  SOURCES live_data_node_test.cc
  DEPS almanac_kit_data_node almanac_kit_certificates almanac_test_data_node almanac_test_cluster almanac_testing almanac_datanode OpenSSL::Crypto
  LABELS concurrent)
