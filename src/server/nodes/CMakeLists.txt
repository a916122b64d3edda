# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_nodes SOURCES data_nodes.cc poll_survey.cc
  DEPS almanac_server_membership almanac_server_watch almanac_supervisor_orders
  PRIVATE_DEPS almanac_http_json)

almanac_test(data_nodes_test PROGRAM server_tests
  SOURCES data_nodes_test.cc poll_survey_test.cc DEPS almanac_server_nodes almanac_sim_shards)
