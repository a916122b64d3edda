# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(http
  SOURCES date.cc error_body.cc error_kind.cc form.cc gzip.cc message.cc url.cc
  DEPS almanac_base
  PRIVATE_DEPS PkgConfig::deflate)
almanac_test(http_test PROGRAM foundation_tests PRESETS release asan tsan
  SOURCES date_test.cc error_body_test.cc error_kind_test.cc form_test.cc gzip_test.cc message_test.cc url_credentials_test.cc url_test.cc
  DEPS almanac_http)
almanac_library(http_json SOURCES dry_run.cc json.cc DEPS almanac_http Boost::json)
almanac_test(http_json_test PROGRAM foundation_tests PRESETS release asan tsan
  SOURCES dry_run_test.cc json_test.cc DEPS almanac_http_json)
if(ALMANAC_CLIENT_ONLY)  # The client library needs nothing else.
  add_subdirectory(client)
  return()
endif()
almanac_library(http_rope_gzip SOURCES rope_gzip.cc DEPS almanac_base PRIVATE_DEPS ZLIB::ZLIB)
almanac_test(http_rope_gzip_test PROGRAM foundation_tests PRESETS release asan tsan
  SOURCES rope_gzip_test.cc DEPS almanac_http almanac_http_rope_gzip)
foreach(side server client)
  add_subdirectory(${side})
endforeach()
