# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What is installed, as a user of it finds it. scripts/try_on also tries the packages in an empty Debian.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac_bundle OR ALMANAC_SANITIZE)
  return()
endif()
set(bundled ${CMAKE_BINARY_DIR}/bundle/libalmanac.a ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
add_test(NAME installed_test
         COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/installed_test.py
                 --bin $<TARGET_FILE_DIR:influxd-meta> --cmake ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR}
                 --compiler ${CMAKE_CXX_COMPILER}
                 --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>
                 ${bundled})
set_tests_properties(installed_test PROPERTIES LABELS client TIMEOUT 240)
add_test(NAME release_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/release_test.py)
set_tests_properties(release_test PROPERTIES LABELS client TIMEOUT 60)

# almanac_package_test(NAME LABELS TIMEOUT SCRIPT [ARGUMENT...]): for a test that builds the packages.
function(almanac_package_test name labels timeout script)
  add_test(NAME ${name}
           COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN} --bin $<TARGET_FILE_DIR:influxd-meta>
                   --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>
                   $<TARGET_FILE:influxd-gateway>
                   ${CMAKE_BINARY_DIR}/bundle/libalmanac.a ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
endfunction()

almanac_package_test(debian_test client 240 debian_test.py)
almanac_package_test(fetch_content_configure_test client 120 fetch_content_test.py Configure)
almanac_package_test(fetch_content_build_test "client;long" 1200 fetch_content_test.py Build)
almanac_package_test(fake_nodes_migrate_test cluster 300 migrate_test.py --nodes fake)
almanac_package_test(real_nodes_migrate_test real-nodes 600 migrate_test.py --nodes real)
