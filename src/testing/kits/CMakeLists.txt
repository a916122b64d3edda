# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Fixtures and generators that several tests share. Kits that are only a header need no library.
if(NOT ALMANAC_TESTS)
  return()
endif()

almanac_library(kit_certificates SOURCES certificate_test_kit.cc DEPS almanac_base PRIVATE_DEPS OpenSSL::Crypto)
almanac_library(kit_sockets SOURCES socket_test_kit.cc DEPS almanac_http almanac_tls)
almanac_library(kit_http_server SOURCES server_test_kit.cc
  DEPS almanac_http_server almanac_kit_certificates almanac_kit_sockets)
almanac_library(kit_random_commands SOURCES random_commands.cc DEPS almanac_model)
almanac_library(kit_transcripts SOURCES transcript_commands.cc transcript_state.cc transcript_text.cc
  DEPS almanac_model)
almanac_library(kit_shard_generator SOURCES shard_generator.cc DEPS almanac_tsm)
almanac_library(kit_samples SOURCES samples.cc DEPS almanac_base almanac_schema)
almanac_library(kit_recorded_state SOURCES recorded_state.cc DEPS almanac_base almanac_schema Boost::json)
almanac_library(kit_client SOURCES client_test_kit.cc
  DEPS almanac almanac_http_client almanac_testing almanac_wire GTest::gtest)
almanac_library(kit_data_node SOURCES data_node_test_kit.cc DEPS almanac_test_data_node almanac_testing GTest::gtest)
