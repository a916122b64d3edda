# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What is installed, as a user of it finds it. scripts/try_on also tries the packages in an empty Debian.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac_bundle OR ALMANAC_SANITIZE)
  return()
endif()
set(bundled ${CMAKE_BINARY_DIR}/bundle/libalmanac.a ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
almanac_test_row(installed_test TIER slow TIMEOUT 240 LABELS client
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/installed_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta> --cmake ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR}
          --compiler ${CMAKE_CXX_COMPILER}
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>
          ${bundled})
almanac_test_row(release_test TIER quick TIMEOUT 60 LABELS client
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/release_test.py)

# almanac_package_test(NAME SCRIPT OPTION... [ARGS word...]) registers a test that builds the packages, with the options
# of almanac_test_row.
function(almanac_package_test name script)
  cmake_parse_arguments(A "" "" ARGS ${ARGN})
  almanac_test_row(${name} ${A_UNPARSED_ARGUMENTS} MAY_SKIP
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${A_ARGS} --bin $<TARGET_FILE_DIR:influxd-meta>
            --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>
            $<TARGET_FILE:influxd-gateway> ${CMAKE_BINARY_DIR}/bundle/libalmanac.a
            ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
endfunction()

almanac_package_test(debian_test debian_test.py TIER slow TIMEOUT 240 LABELS client)
almanac_package_test(fetch_content_configure_test fetch_content_test.py TIER slow TIMEOUT 120 LABELS client ARGS Configure)
almanac_package_test(fetch_content_build_test fetch_content_test.py TIER all TIMEOUT 1200 LABELS client ARGS Build)
almanac_package_test(fake_nodes_migrate_test migrate_test.py TIER slow TIMEOUT 300 LABELS cluster ARGS --nodes fake)
almanac_package_test(real_nodes_migrate_test migrate_test.py TIER slow TIMEOUT 600 LABELS real-nodes ARGS --nodes real)
