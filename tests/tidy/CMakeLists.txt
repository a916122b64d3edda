# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The code about itself: the house rules that programs check. `./dev check` runs the same scripts.
set(scripts ${CMAKE_SOURCE_DIR}/scripts)
foreach(check layers sources docs planted)
  add_test(NAME tidy_${check} COMMAND ${scripts}/check_${check})
  add_test(NAME tidy_${check}_can_fail COMMAND ${scripts}/check_${check} --self-test)
  set_tests_properties(tidy_${check} tidy_${check}_can_fail PROPERTIES LABELS tidy TIMEOUT 60)
endforeach()
add_test(NAME tidy_exit_status COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/exit_status_test.py)
set_tests_properties(tidy_exit_status PROPERTIES LABELS tidy TIMEOUT 60)
foreach(name full_run runner bench_compare)
  add_test(NAME tidy_${name} COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(tidy_${name} PROPERTIES LABELS tidy TIMEOUT 120)
endforeach()
# Exit 77: skipped aloud where the tool is missing, which CI does not accept.
add_test(NAME tidy_format COMMAND ${scripts}/check_format)
set_tests_properties(tidy_format PROPERTIES LABELS tidy TIMEOUT 120 SKIP_RETURN_CODE 77)

if(TARGET almanac_server_config)
  almanac_test(sample_conf_test PROGRAM state_tests
    SOURCES sample_conf_test.cc DEPS almanac_server_config LABELS tidy
    DEFINITIONS ALMANAC_SAMPLE_CONF="${CMAKE_SOURCE_DIR}/conf/influxd-meta.conf")
endif()
