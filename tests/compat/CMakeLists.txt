# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The promises to users of earlier releases: their files open, their client programs build, and their interfaces exist.
# The tests of the tier `all`, and their samples, need scripts/build_released.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

# almanac_compat_test(NAME OPTION...) registers NAME.py with the options of almanac_test_row. ARGS are further build
# products that it needs.
function(almanac_compat_test name)
  almanac_test_row(compat_${name} ${ARGN}
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin $<TARGET_FILE_DIR:influxd-meta>
            --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>)
endfunction()

almanac_compat_test(stored_files_test TIER slow TIMEOUT 900 LABELS compat static)
almanac_compat_test(interfaces_test TIER quick TIMEOUT 240 LABELS compat)
almanac_compat_test(rolling_upgrade_test TIER all TIMEOUT 240)
almanac_sample(compat_rolling_upgrade_test TIER release ENVIRONMENT ALMANAC_RELEASES=sample)
almanac_compat_test(old_programs_test TIER all TIMEOUT 900)
almanac_sample(compat_old_programs_test TIER release ENVIRONMENT ALMANAC_RELEASES=sample)
if(TARGET almanac-fake-data-node)
  almanac_compat_test(outputs_test TIER all TIMEOUT 1200 ARGS $<TARGET_FILE:almanac-fake-data-node>)
  almanac_sample(compat_outputs_test TIER release ENVIRONMENT ALMANAC_RELEASES=sample)
endif()
if(NOT ALMANAC_SANITIZE)
  almanac_compat_test(client_program_test TIER slow TIMEOUT 240 LABELS compat ENVIRONMENT CXX=${CMAKE_CXX_COMPILER}
                      ARGS ${CMAKE_BINARY_DIR}/bundle/libalmanac.a)
endif()
