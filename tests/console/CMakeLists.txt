# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The web console in headless Chromium.
almanac_test_row(console_test TIER ci TIMEOUT 600 LABELS console
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/console_test.py --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>
          $<TARGET_FILE:influxd-gateway>)
