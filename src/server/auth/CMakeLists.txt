# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_auth
  SOURCES authenticator.cc credential_parser.cc internal_credential.cc password_checks.cc principal.cc
          refusal_log.cc request_origin.cc web_pages.cc
  DEPS almanac_store almanac_http almanac_credentials
  PRIVATE_DEPS OpenSSL::Crypto)
almanac_test(auth_test PROGRAM server_tests PRESETS release asan tsan
  SOURCES authenticator_test.cc credential_parser_test.cc password_checks_test.cc principal_test.cc request_origin_test.cc web_pages_test.cc
  DEPS almanac_server_auth almanac_testing)
