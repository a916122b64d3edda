# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes on a real file system: killed at each call that writes, without power, on a full disk, with damaged files.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

add_executable(fault_tracer fault_tracer.cc)
set_target_properties(fault_tracer PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# almanac_crash_test(NAME FILE OPTION...) registers FILE.py with the options of almanac_test_row. It is skipped on a
# machine without root, ptrace or loop devices.
function(almanac_crash_test name file)
  almanac_test_row(crash_${name} ${ARGN} LABELS crash MAY_SKIP
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${file}.py
            --bin $<TARGET_FILE_DIR:influxd-meta> --tracer $<TARGET_FILE:fault_tracer>
            --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> --)
endfunction()

almanac_crash_test(kill_founding_test kill_points_test TIER release TIMEOUT 300 PROCESSORS 1
                   ARGS KillPointsTest.test_founding_a_single_server KillPointsTest.test_founding_by_add_meta)
almanac_crash_test(kill_running_test kill_points_test TIER release TIMEOUT 400 PROCESSORS 1
                   ARGS KillPointsTest.test_commands_segments_snapshots_restart)
almanac_crash_test(kill_membership_test kill_points_test TIER slow TIMEOUT 400 PROCESSORS 1
                   ARGS KillPointsTest.test_joining KillPointsTest.test_removal)
almanac_crash_test(corruption_test corruption_test TIER slow TIMEOUT 300 PROCESSORS 1)
almanac_crash_test(failing_calls_test failing_calls_test TIER release TIMEOUT 300 PROCESSORS 1)
almanac_crash_test(disk_full_test disk_full_test TIER release TIMEOUT 400 PROCESSORS 2 LABELS turn:3)
almanac_crash_test(power_cut_test power_cut_test TIER release TIMEOUT 300 PROCESSORS 2 LABELS turn:2)
almanac_sample(crash_power_cut_test TIER quick ARGS PowerCutTest.test_of_one)
