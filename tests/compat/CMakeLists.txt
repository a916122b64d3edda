# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The files of every release open. The last release's client programs build, and its interfaces exist.
# The tests of the tier `release` need scripts/build_released.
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
almanac_program(almanac-stored-digest SOURCES stored_digest.cc DEPS almanac_raft_node almanac_store)
almanac_compat_test(digests_test TIER slow TIMEOUT 400 LABELS compat ARGS $<TARGET_FILE:almanac-stored-digest>)
almanac_compat_test(interfaces_test TIER quick TIMEOUT 240 LABELS compat)
almanac_compat_test(rolling_upgrade_test TIER release TIMEOUT 240)
almanac_compat_test(old_programs_test TIER release TIMEOUT 240)
if(TARGET almanac-fake-data-node)
  almanac_compat_test(outputs_test TIER release TIMEOUT 600 ARGS $<TARGET_FILE:almanac-fake-data-node>)
endif()
if(NOT ALMANAC_SANITIZE)
  almanac_compat_test(client_program_test TIER slow TIMEOUT 240 LABELS compat ENVIRONMENT CXX=${CMAKE_CXX_COMPILER}
                      ARGS ${CMAKE_BINARY_DIR}/bundle/libalmanac.a)
endif()
