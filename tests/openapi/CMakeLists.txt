# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# docs/openapi.yaml and docs/openapi_admin.yaml against the route tables and running servers.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac_admin OR NOT TARGET almanac-fake-data-node)
  return()
endif()

almanac_program(print_routes SOURCES print_routes.cc DEPS almanac_server_api almanac_admin)
set_target_properties(print_routes PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
almanac_test_row(openapi_test TIER quick TIMEOUT 240 PROCESSORS 2 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/openapi_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>
          --routes $<TARGET_FILE:print_routes>)

almanac_test_row(access_matrix_test TIER quick TIMEOUT 240 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/access_matrix_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
          --routes $<TARGET_FILE:print_routes>)
