# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(gateway
  SOURCES channel.cc connection.cc conversation.cc disk_watch.cc write_check.cc down_watch.cc gateway.cc node_watch.cc rebind.cc refusal_link.cc rules.cc setup.cc
          shared_state.cc silence_probe.cc traffic.cc upload_watch.cc verdict_poller.cc
          deletes/erasure.cc deletes/order_desk.cc deletes/selection.cc deletes/session.cc deletes/shard_files.cc deletes/unsent_writes.cc
          fills/delivery_log.cc fills/excerpt_desk.cc
          exchanges/backups.cc exchanges/calls.cc exchanges/exchange.cc exchanges/framer.cc exchanges/read.cc exchanges/relays.cc
          clients/client_call.cc clients/client_connection.cc clients/client_deletes.cc clients/client_port.cc clients/leader_call.cc clients/link.cc clients/query_plan.cc
          clients/ready_check.cc clients/relay.cc clients/request.cc clients/responses.cc clients/routing.cc clients/upstreams.cc
  DEPS almanac_http_client almanac_http_server almanac_server_config almanac_tls
  PRIVATE_DEPS almanac_credentials almanac_datanode almanac_http_json almanac_influxql almanac_wire PkgConfig::re2)
set_target_properties(almanac_gateway PROPERTIES UNITY_BUILD_BATCH_SIZE 15)
almanac_test(gateway_rules_test PROGRAM gateway_tests
  SOURCES clients/query_plan_test.cc conversation_test.cc deletes/deletes_test.cc fills/fills_test.cc upload_watch_test.cc
  DEPS almanac_gateway almanac_influxql almanac_testing almanac_tsm almanac_wire)
