# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(gateway
  SOURCES channel.cc connection.cc conversation.cc delete_log.cc disk_watch.cc write_check.cc down_watch.cc gateway.cc node_watch.cc rebind.cc refusal_link.cc rules.cc setup.cc
          shared_state.cc silence_probe.cc upload_watch.cc verdict_poller.cc
  DEPS almanac_http_client almanac_server_config almanac_tls
  PRIVATE_DEPS almanac_credentials almanac_http_json almanac_wire)
almanac_test(gateway_rules_test PROGRAM gateway_tests
  SOURCES conversation_test.cc delete_log_test.cc upload_watch_test.cc DEPS almanac_gateway almanac_testing almanac_wire)
