# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(gateway
  SOURCES channel.cc connection.cc conversation.cc delete_log.cc disk_watch.cc write_check.cc down_watch.cc gateway.cc node_watch.cc rebind.cc refusal_link.cc rules.cc setup.cc
          shared_state.cc silence_probe.cc upload_watch.cc verdict_poller.cc
          exchanges/calls.cc exchanges/exchange.cc exchanges/framer.cc exchanges/read.cc exchanges/relays.cc
          clients/client_call.cc clients/client_connection.cc clients/client_port.cc clients/link.cc clients/query_plan.cc
          clients/ready_check.cc clients/relay.cc clients/request.cc clients/responses.cc clients/routing.cc clients/upstreams.cc
  DEPS almanac_http_client almanac_http_server almanac_server_config almanac_tls
  PRIVATE_DEPS almanac_credentials almanac_http_json almanac_influxql almanac_wire)
set_target_properties(almanac_gateway PROPERTIES UNITY_BUILD_BATCH_SIZE 22)
almanac_test(gateway_rules_test PROGRAM gateway_tests
  SOURCES clients/query_plan_test.cc conversation_test.cc delete_log_test.cc upload_watch_test.cc
  DEPS almanac_gateway almanac_influxql almanac_testing almanac_wire)
