# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The gateway's process between a scripted caller and a scripted node. The label `concurrent` puts it into the TSan plan.
foreach(name sockets_test bounds_test down_watch_test)
  add_test(NAME gateway_${name}
           COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py $<TARGET_FILE:influxd-gateway>)
endforeach()
set_tests_properties(gateway_sockets_test PROPERTIES LABELS "cluster;concurrent" TIMEOUT 180)
set_tests_properties(gateway_bounds_test PROPERTIES LABELS "cluster;long" TIMEOUT 600)
set_tests_properties(gateway_down_watch_test PROPERTIES LABELS "cluster;concurrent" TIMEOUT 180)

add_test(NAME gateway_refusal_script_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/refusal_script_test.py)
set_tests_properties(gateway_refusal_script_test PROPERTIES LABELS cluster TIMEOUT 180 SKIP_RETURN_CODE 77)
