# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(credentials
  SOURCES password.cc saved_credential.cc token.cc
  DEPS almanac_base
  PRIVATE_DEPS Boost::json OpenSSL::Crypto PkgConfig::crypt)
almanac_test(credentials_test PROGRAM foundation_tests
  SOURCES password_test.cc token_test.cc DEPS almanac_credentials)
