# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The alert rules and the dashboard of deploy/monitoring. Skipped without Prometheus.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

add_test(NAME monitoring_rules_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/rules_test.py)
add_test(NAME monitoring_live_test
         COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/live_test.py
                 --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
                 $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>)
set_tests_properties(monitoring_rules_test monitoring_live_test PROPERTIES
                     LABELS "monitoring;long" TIMEOUT 300 SKIP_RETURN_CODE 77)
# promtool needs CPU time, which it shares with the other tests of the full tier.
set_tests_properties(monitoring_rules_test PROPERTIES TIMEOUT 900)
