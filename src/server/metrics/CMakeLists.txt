# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_metrics SOURCES cluster_metrics.cc metrics_text.cc request_counters.cc
  DEPS almanac_store almanac_http almanac_server_announcements almanac_server_health almanac_supervisor_verify almanac_server_membership almanac_server_watch
  PRIVATE_DEPS prometheus-cpp::core)
almanac_test(metrics_test PROGRAM server_tests
  SOURCES metrics_test.cc DEPS almanac_server_metrics almanac_testing)
