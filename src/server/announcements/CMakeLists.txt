# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_announcements
  SOURCES announcement.cc announcement_table.cc gossip.cc secret_marks.cc
  DEPS almanac_store almanac_http_client almanac_server_auth
  PRIVATE_DEPS almanac_http_json)
almanac_test(announcements_test PROGRAM server_tests PRESETS release asan tsan
  SOURCES announcement_test.cc announcement_table_test.cc
  DEPS almanac_server_announcements almanac_testing)
