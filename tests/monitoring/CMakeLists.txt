# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The alert rules and the dashboard of deploy/monitoring. Skipped without Prometheus.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# promtool needs CPU time, which it shares with the other tests.
almanac_test_row(monitoring_rules_test TIER ci TIMEOUT 900 MAY_SKIP LABELS monitoring
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/rules_test.py)
almanac_test_row(monitoring_live_test TIER ci TIMEOUT 300 MAY_SKIP LABELS monitoring
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/live_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
          $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway> $<TARGET_FILE:almanac-fake-data-node>)
