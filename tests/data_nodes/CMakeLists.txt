# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Scenarios with data nodes. Each is written once and runs against the fake and against real nodes.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_scenario_row(NAME SCRIPT OPTION... [ARGS word...]) registers one run of SCRIPT.py, with the options of
# almanac_test_row.
function(almanac_scenario_row name script)
  cmake_parse_arguments(A "" "" ARGS ${ARGN})
  if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py)
    message(FATAL_ERROR "${name}: this folder has no ${script}.py")
  endif()
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/tests ${CMAKE_CURRENT_SOURCE_DIR})
  almanac_test_row(${name} ${A_UNPARSED_ARGUMENTS} FOLDER ${folder} MAY_SKIP
    COMMAND ${ALMANAC_PYTHON} ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/run ${script} ${A_ARGS}
            --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
            $<TARGET_FILE:influxd-gateway> $<TARGET_FILE:almanac-fake-data-node>)
endfunction()

# almanac_scenario(NAME TIMEOUT seconds [FAKE tier...] [REAL tier...] [SCRIPT name] [FAKE_PRESETS preset...]
#                  [PROCESSORS count] [LABELS ...] [ARGS word...])
#   FAKE registers fake_nodes_NAME in those tiers, and REAL registers real_nodes_NAME. SCRIPT defaults to NAME.
#   `FAKE all` is only for a scenario whose every step also runs on real nodes, because the release check omits it.
function(almanac_scenario name)
  cmake_parse_arguments(A "" "SCRIPT;TIMEOUT;PROCESSORS" "FAKE;REAL;FAKE_PRESETS;LABELS;ARGS" ${ARGN})
  if(DEFINED A_UNPARSED_ARGUMENTS OR NOT (A_FAKE OR A_REAL))
    message(FATAL_ERROR "${name} needs FAKE or REAL with a tier, and only the keywords of almanac_scenario")
  endif()
  if(NOT A_SCRIPT)
    set(A_SCRIPT ${name})
  endif()
  set(options TIMEOUT ${A_TIMEOUT} PROCESSORS ${A_PROCESSORS})
  if(A_FAKE)
    almanac_scenario_row(fake_nodes_${name} ${A_SCRIPT} ${options} TIER ${A_FAKE} PRESETS ${A_FAKE_PRESETS}
                         LABELS cluster ${A_LABELS} ARGS --nodes fake ${A_ARGS})
  endif()
  if(A_REAL)
    almanac_scenario_row(real_nodes_${name} ${A_SCRIPT} ${options} TIER ${A_REAL}
                         LABELS real-nodes ${A_LABELS} ARGS --nodes real ${A_ARGS})
  endif()
endfunction()

foreach(folder answers backups basics clients day deletes disks jobs reboots restores servers status sweeps upgrades)
  add_subdirectory(${folder})
endforeach()
