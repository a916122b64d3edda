# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What callers get from a deployment. The scenarios of each way to deploy also call access.py.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET influxd-gateway OR NOT TARGET almanac-fake-data-node)
  return()
endif()

almanac_test_row(real_nodes_deployed_access_test TIER real TIMEOUT 300 MAY_SKIP LABELS real-nodes
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/access_test.py --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>)
almanac_test_row(node_settings_test TIER quick TIMEOUT 180 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/settings_test.py --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>
          $<TARGET_FILE:influxd-gateway>)
