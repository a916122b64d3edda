# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# One test a row of the mission: the built programs, and what a user of them sees.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_mission_test(FILE ROW...): the test case of FILE.py that is named after each row, on its own.
function(almanac_mission_test file)
  foreach(row ${ARGN})
    almanac_test_row(mission_${row} TIER quick TIMEOUT 300 LABELS mission
      COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${file}.py
              --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
              $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node> -- ${row})
  endforeach()
endfunction()

almanac_mission_test(service_test M09 M10 M10JoinPeers M11 M12 M13 M14 M15)
almanac_mission_test(admin_service_test M16 M17)
almanac_mission_test(removal_test M18 M19 M20 M21 M22 M23 M24 M25Admin)
almanac_mission_test(tls_test M25)

# Rows of the client library: the test cases carry their names.
if(TARGET almanac)
  almanac_test(mission_client_test PRESETS release
      SOURCES client_commands_test.cc client_rows_test.cc client_tls_test.cc
    DEPS almanac_kit_certificates almanac almanac_test_cluster OpenSSL::Crypto LABELS mission TIMEOUT 240)
  target_include_directories(mission_client_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
  target_compile_definitions(mission_client_test
    PRIVATE ALMANAC_META_PROGRAM="$<TARGET_FILE:influxd-meta>")
  add_dependencies(mission_client_test influxd-meta)
endif()
