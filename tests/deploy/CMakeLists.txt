# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Replays the files of deploy/ in namespaces. Skipped without root.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

add_test(NAME deploy_test
         COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/deploy_test.py
                 --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>)
set_tests_properties(deploy_test PROPERTIES LABELS cluster TIMEOUT 300 SKIP_RETURN_CODE 77)
