# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs the shell blocks of the manual.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

add_test(NAME docs_quick_start_test
         COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/quick_start_test.py
                 --bin $<TARGET_FILE_DIR:influxd-meta>
                 --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>)
set_tests_properties(docs_quick_start_test PROPERTIES LABELS cluster TIMEOUT 180)

# The script ignores the programs after its first argument; they tell the test plan what to build.
add_test(NAME real_nodes_demo_test
         COMMAND sh -c [[test -n "$ALMANAC_DATA_NODE" || exit 77 && exec python3 -B "$0" --bin "$1"]]
                 ${CMAKE_SOURCE_DIR}/scripts/demo $<TARGET_FILE_DIR:influxd-meta> $<TARGET_FILE:influxd-meta>
                 $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-example> $<TARGET_FILE:almanac-fake-data-node>)
set_tests_properties(real_nodes_demo_test PROPERTIES LABELS "real-nodes;long" TIMEOUT 400 SKIP_RETURN_CODE 77)

add_test(NAME docs_site_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/site_test.py)
set_tests_properties(docs_site_test PROPERTIES LABELS long TIMEOUT 300)
