# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes under faults; what clients saw is judged twice.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT ALMANAC_TESTS)
  return()
endif()

almanac_program(almanac-log-dump SOURCES log_dump.cc DEPS almanac_raft_node almanac_wire)

# The judges see what is wrong in histories that are.
almanac_test_row(chaos_judges_test TIER quick TIMEOUT 60 LABELS unit
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/judges_test.py)

almanac_test_row(chaos_test TIER release TIMEOUT 900 PROCESSORS 2 LABELS chaos
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/chaos_test.py --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-log-dump>)
almanac_sample(chaos_test TIER slow ARGS --runs 2)

almanac_test_row(lease_judge_test TIER quick TIMEOUT 60 LABELS unit
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/lease_judge_test.py)

almanac_test_row(chaos_leases_test TIER quick TIMEOUT 300 PROCESSORS 2 LABELS chaos
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/leases_test.py --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>)
