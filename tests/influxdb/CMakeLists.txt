# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Debian's single-node InfluxDB as the independent implementation of shard files.
add_executable(tsm_export tsm_export.cc)
set_target_properties(tsm_export PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_compile_options(tsm_export PRIVATE ${ALMANAC_WARNINGS})
target_link_libraries(tsm_export PRIVATE almanac_tsm)

almanac_test_row(influxdb_tsm_test TIER quick TIMEOUT 120 MAY_SKIP LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/tsm_test.py $<TARGET_FILE:tsm_export>)
