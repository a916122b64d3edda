# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The code about itself: the house rules that programs check. `./dev check` runs the same scripts.
set(scripts ${CMAKE_SOURCE_DIR}/scripts)
foreach(check layers sources docs planted)
  almanac_test_row(tidy_${check} TIER quick TIMEOUT 60 LABELS tidy COMMAND ${scripts}/check_${check})
  almanac_test_row(tidy_${check}_can_fail TIER quick TIMEOUT 60 LABELS tidy COMMAND ${scripts}/check_${check} --self-test)
endforeach()

function(almanac_tidy_test name)
  almanac_test_row(tidy_${name} ${ARGN} LABELS tidy COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
endfunction()
almanac_tidy_test(bench_compare TIER quick TIMEOUT 120)
almanac_tidy_test(exit_status TIER quick TIMEOUT 60)
almanac_tidy_test(full_run TIER slow TIMEOUT 120)
almanac_tidy_test(runner TIER slow TIMEOUT 120)
almanac_tidy_test(release_time TIER quick TIMEOUT 60)
almanac_test_row(tidy_release_limit TIER slow TIMEOUT 240 LABELS tidy COMMAND ${ALMANAC_PYTHON} ${scripts}/test_plan time)

# Exit 77: skipped aloud where the tool is missing, which CI does not accept.
almanac_test_row(tidy_format TIER slow TIMEOUT 120 MAY_SKIP LABELS tidy
  COMMAND ${scripts}/check_format)

if(TARGET almanac_server_config)
  almanac_test(sample_conf_test PROGRAM state_tests PRESETS release
    SOURCES sample_conf_test.cc DEPS almanac_server_config LABELS tidy
    DEFINITIONS ALMANAC_SAMPLE_CONF="${CMAKE_SOURCE_DIR}/conf/influxd-meta.conf")
endif()
