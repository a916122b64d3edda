# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(http_server
  SOURCES acceptor.cc answer_head.cc answer_writer.cc boost_sources.cc connection.cc connection_streaming.cc message_stream.cc
          request_reader.cc server.cc server_exchange.cc server_loop.cc stream.cc
  DEPS almanac_http almanac_tls
  PRIVATE_DEPS Boost::headers)
# Asio and Beast are compiled once, in boost_sources.cc: each user of theirs would cost seconds more.
target_compile_definitions(almanac_http_server
  PRIVATE BOOST_ASIO_SEPARATE_COMPILATION BOOST_BEAST_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
almanac_test(http_server_test PROGRAM http_tests TIER slow PRESETS release asan tsan ALSO_WITH_TLS release asan
  SOURCES answer_head_test.cc request_reader_test.cc server_limits_test.cc server_stop_test.cc
          server_streaming_test.cc server_test.cc server_tls_test.cc
  DEPS almanac_kit_sockets almanac_kit_certificates almanac_kit_http_server almanac_http_server OpenSSL::Crypto)
almanac_test(http_server_attack_test PROGRAM http_tests PRESETS release asan tsan ALSO_WITH_TLS release asan
  SOURCES server_attack_test.cc
  DEPS almanac_kit_sockets almanac_kit_certificates almanac_kit_http_server almanac_http_server OpenSSL::Crypto)
