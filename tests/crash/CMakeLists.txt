# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes on a real file system: killed at each call that writes, without power, on a full disk, with damaged files.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

add_executable(fault_tracer fault_tracer.cc)
set_target_properties(fault_tracer PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# almanac_crash_test(NAME FILE TIMEOUT ARGS...): FILE.py; a machine without what it needs (root, ptrace, loop devices)
# skips it aloud.
function(almanac_crash_test name file processors timeout)
  add_test(NAME crash_${name}
           COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${file}.py
                   --bin $<TARGET_FILE_DIR:influxd-meta> --tracer $<TARGET_FILE:fault_tracer>
                   --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> -- ${ARGN})
  set_tests_properties(crash_${name} PROPERTIES LABELS crash TIMEOUT ${timeout} PROCESSORS ${processors}
                       SKIP_RETURN_CODE 77)
endfunction()

almanac_crash_test(kill_founding_test kill_points_test 1 300
                   KillPointsTest.test_founding_a_single_server KillPointsTest.test_founding_by_add_meta)
almanac_crash_test(kill_running_test kill_points_test 1 400 KillPointsTest.test_commands_segments_snapshots_restart)
almanac_crash_test(kill_membership_test kill_points_test 1 400 KillPointsTest.test_joining KillPointsTest.test_removal)
almanac_crash_test(corruption_test corruption_test 1 300)
almanac_crash_test(failing_calls_test failing_calls_test 1 300)
almanac_crash_test(disk_full_test disk_full_test 2 400)
almanac_crash_test(power_cut_test power_cut_test 2 300)
set_property(TEST crash_kill_founding_test crash_kill_running_test crash_failing_calls_test crash_disk_full_test
             APPEND PROPERTY LABELS long)
