# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The client library against real servers behind a bad network (src/testing/cluster).
if(NOT TARGET influxd-meta OR NOT TARGET almanac OR NOT ALMANAC_TESTS)
  return()
endif()

# almanac_client_test(NAME TIMEOUT SOURCES..): what users of the library see, so it sees no more of it than they do.
function(almanac_client_test name timeout)
  almanac_test(${name} SOURCES ${ARGN} DEPS almanac almanac_test_cluster
               LABELS client TIMEOUT ${timeout} OPTIMIZED)
  target_compile_definitions(${name} PRIVATE ALMANAC_META_PROGRAM="$<TARGET_FILE:influxd-meta>")
  add_dependencies(${name} influxd-meta)
  set_tests_properties(${name} PROPERTIES PROCESSORS 2)
endfunction()

almanac_client_test(client_faults_test 300 faults_test.cc)
# The control group talks the wire format itself.
almanac_client_test(client_exactly_once_test 600 exactly_once_test.cc)
target_link_libraries(client_exactly_once_test PRIVATE almanac_wire)
# Builds states for SetData() by the codec.
almanac_client_test(client_acceptance_test 300 acceptance_test.cc)
target_link_libraries(client_acceptance_test PRIVATE almanac_wire)
almanac_client_test(client_many_clients_test 900 many_clients_test.cc)
target_link_libraries(client_many_clients_test PRIVATE almanac_wire)
set_tests_properties(client_many_clients_test PROPERTIES RUN_SERIAL ON LABELS "client;long")
# Talks the wire format itself, as an unmodified data node does; `./dev bench follower` runs it at length.
almanac_client_test(client_follower_test 300 follower_test.cc)
target_link_libraries(client_follower_test PRIVATE almanac_wire almanac_http_client)
