# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(http_client
  SOURCES byte_stream.cc client.cc environment.cc open_sockets.cc tls.cc transfer.cc
  DEPS almanac_http
  PRIVATE_DEPS CURL::libcurl OpenSSL::Crypto almanac_tls)
almanac_test(http_client_test PROGRAM http_tests PRESETS release asan tsan
  SOURCES client_test.cc environment_test.cc
  DEPS almanac_kit_sockets almanac_http_client almanac_tls)
almanac_library(http_identify SOURCES identify.cc DEPS almanac_http_client PRIVATE_DEPS almanac_http_json)
