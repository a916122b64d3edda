# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The gateway's process between a scripted caller and a scripted node.
function(almanac_gateway_test name)
  almanac_test_row(gateway_${name} ${ARGN} LABELS static
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py $<TARGET_FILE:influxd-gateway>)
endfunction()

almanac_gateway_test(sockets_test TIER quick TIMEOUT 180 PRESETS release asan tsan LABELS cluster concurrent)
almanac_gateway_test(bounds_test TIER release TIMEOUT 600 LABELS cluster)
almanac_gateway_test(rebind_test TIER quick TIMEOUT 120 LABELS cluster)
almanac_gateway_test(leader_hint_test TIER quick TIMEOUT 180 LABELS cluster)
almanac_gateway_test(down_watch_test TIER quick TIMEOUT 180 PRESETS release asan tsan LABELS cluster concurrent)

# almanac_client_port_test(NAME "CLASS;..." OPTION...) runs those classes of client_port_test.py.
function(almanac_client_port_test name classes)
  almanac_test_row(gateway_${name} ${ARGN} LABELS static cluster
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/client_port_test.py $<TARGET_FILE:influxd-gateway>
            ${classes})
endfunction()

almanac_client_port_test(client_port_test "Plain;WithTls;Reports" TIER slow TIMEOUT 400 PRESETS release asan tsan
                         LABELS concurrent)
almanac_client_port_test(client_memory_test "Memory;MemoryWithTls" TIER release TIMEOUT 400)

almanac_test_row(gateway_refusal_script_test TIER quick TIMEOUT 180 MAY_SKIP LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/refusal_script_test.py)
