# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs the shell blocks of the manual.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET influxd-gateway OR NOT TARGET almanac-fake-data-node)
  return()
endif()

almanac_test_row(docs_quick_start_test TIER quick TIMEOUT 180 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/quick_start_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>
          $<TARGET_FILE:almanac-fake-data-node>)
almanac_test_row(trial_mishaps_test TIER slow TIMEOUT 400 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/quick_start_test.py Mishaps BareNodes
          --bin $<TARGET_FILE_DIR:influxd-meta>
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>
          $<TARGET_FILE:almanac-fake-data-node>)

if(NOT ALMANAC_SANITIZE)
  almanac_test_row(docs_readme_packages_test TIER release TIMEOUT 900 MAY_SKIP LABELS cluster turn:3
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/quick_start_test.py --packages
            --bin $<TARGET_FILE_DIR:influxd-meta>
            --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway>
            $<TARGET_FILE:almanac-fake-data-node> ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
endif()

# The script ignores the programs after its first argument; they tell the test plan what to build.
almanac_test_row(real_nodes_demo_test TIER real TIMEOUT 400 MAY_SKIP LABELS real-nodes
  COMMAND sh -c [[test -n "$ALMANAC_DATA_NODE" || exit 77 && exec python3 -B "$0" --bin "$1"]]
          ${CMAKE_SOURCE_DIR}/scripts/demo $<TARGET_FILE_DIR:influxd-meta> $<TARGET_FILE:influxd-meta>
          $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:influxd-gateway> $<TARGET_FILE:almanac-example>
          $<TARGET_FILE:almanac-fake-data-node>)

almanac_test_row(docs_site_test TIER release TIMEOUT 300
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/site_test.py)
