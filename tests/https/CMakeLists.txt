# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The HTTP client and the HTTP server, which don't know each other, over TLS.
almanac_test(M25_https_test PROGRAM http_tests
  SOURCES https_test.cc
  DEPS almanac_kit_http_server almanac_kit_sockets almanac_kit_certificates almanac_http_client almanac_http_server OpenSSL::Crypto)
