# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(s3
  SOURCES client.cc credentials.cc profile.cc settings.cc signature.cc xml.cc
  DEPS almanac_http_client almanac_program_output
  PRIVATE_DEPS almanac_http_json almanac_sha256 EXPAT::EXPAT OpenSSL::Crypto)
almanac_test(s3_test PROGRAM tool_tests SOURCES client_test.cc credentials_test.cc s3_test.cc DEPS almanac_s3 almanac_testing)
