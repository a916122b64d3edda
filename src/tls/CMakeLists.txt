# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(tls
  SOURCES authorities.cc context.cc expiry.cc session.cc settings.cc system_authorities.cc verification.cc
  DEPS almanac_base
  PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto)
almanac_test(tls_test PROGRAM foundation_tests PRESETS release asan tsan
  SOURCES system_authorities_test.cc tls_test.cc
  DEPS almanac_kit_certificates almanac_tls OpenSSL::SSL OpenSSL::Crypto)
