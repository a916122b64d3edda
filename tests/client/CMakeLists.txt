# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The client library against real servers behind a bad network (src/testing/cluster).
if(NOT TARGET influxd-meta OR NOT TARGET almanac OR NOT ALMANAC_TESTS)
  return()
endif()

# almanac_client_test(NAME SOURCE TIER tier TIMEOUT seconds): the library as its users see it. Some of the tests also
# speak the wire format themselves, as a control group or in the role of an unmodified data node.
function(almanac_client_test name source)
  almanac_test(${name} PROGRAM live_client_tests OPTIMIZED SOURCES ${source}
               DEPS almanac almanac_test_cluster almanac_wire almanac_http_client
               DEFINITIONS ALMANAC_META_PROGRAM="$<TARGET_FILE:influxd-meta>" LABELS client PRESETS release ${ARGN})
  get_target_property(program ${name} ALMANAC_PROGRAM)
  add_dependencies(${program} influxd-meta)
  set_tests_properties(${name} PROPERTIES PROCESSORS 2)
endfunction()

almanac_client_test(client_faults_test faults_test.cc TIER release TIMEOUT 300 LABELS turn:1)
almanac_sample(client_faults_test TIER slow ARGS --gtest_filter=ClientFaults.*:*/DropReply)
almanac_client_test(client_exactly_once_test exactly_once_test.cc TIER slow TIMEOUT 600)
almanac_client_test(client_acceptance_test acceptance_test.cc TIER slow TIMEOUT 300)
almanac_client_test(client_promises_test promises_test.cc TIER slow TIMEOUT 300)
almanac_client_test(client_sequential_model_test sequential_model_test.cc TIER slow TIMEOUT 600)
almanac_client_test(client_many_clients_test many_clients_test.cc TIER release TIMEOUT 900)
set_tests_properties(client_many_clients_test PROPERTIES RUN_SERIAL ON)
# `./dev bench follower` runs it at length.
almanac_client_test(client_follower_test follower_test.cc TIER slow TIMEOUT 300)
