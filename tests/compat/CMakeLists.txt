# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The promises to users of earlier releases: their files open, their client programs build, and their interfaces exist.
# The tests with the label `long` need scripts/build_released.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

# almanac_compat_test(NAME LABEL [FILE...]) registers NAME.py. The files are build products that it needs.
function(almanac_compat_test name label)
  add_test(NAME compat_${name}
           COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin $<TARGET_FILE_DIR:influxd-meta>
                   --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> ${ARGN})
  set_tests_properties(compat_${name} PROPERTIES LABELS ${label} TIMEOUT 240)
endfunction()

almanac_compat_test(stored_files_test compat)
almanac_compat_test(interfaces_test compat)
almanac_compat_test(rolling_upgrade_test long)
almanac_compat_test(old_programs_test long)
set_tests_properties(compat_stored_files_test compat_old_programs_test PROPERTIES TIMEOUT 900)
if(TARGET almanac-fake-data-node)
  almanac_compat_test(outputs_test long $<TARGET_FILE:almanac-fake-data-node>)
  set_tests_properties(compat_outputs_test PROPERTIES TIMEOUT 1200)
endif()
if(NOT ALMANAC_SANITIZE)
  almanac_compat_test(client_program_test compat ${CMAKE_BINARY_DIR}/bundle/libalmanac.a)
  set_tests_properties(compat_client_program_test PROPERTIES ENVIRONMENT CXX=${CMAKE_CXX_COMPILER})
endif()
