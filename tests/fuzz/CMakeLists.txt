# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Parsers that face the network or the disk, each with a kept corpus; and mutated commands against a live cluster.
# `./dev fuzz` runs both for longer.
if(ALMANAC_TESTS)
  # With -DALMANAC_LIBFUZZER=ON (clang alone has it) inputs are found by coverage; else by a driver of our own.
  add_library(almanac_fuzz STATIC entry.cc)
  target_include_directories(almanac_fuzz PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
  target_compile_options(almanac_fuzz PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(almanac_fuzz PUBLIC almanac_base)
  if(ALMANAC_LIBFUZZER)
    target_link_options(almanac_fuzz INTERFACE -fsanitize=fuzzer)
  else()
    target_sources(almanac_fuzz PRIVATE driver.cc)
  endif()

  # almanac_fuzz_target(NAME DEPS..): NAME_fuzz.cc over corpus/NAME.
  function(almanac_fuzz_target name)
    add_executable(fuzz_${name} ${name}_fuzz.cc)
    set_target_properties(fuzz_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    target_compile_options(fuzz_${name} PRIVATE ${ALMANAC_WARNINGS})
    target_link_libraries(fuzz_${name} PRIVATE almanac_fuzz ${ARGN})
    if(NOT ALMANAC_LIBFUZZER)
      almanac_test_row(fuzz_${name} TIER quick TIMEOUT 120 PRESETS asan LABELS fuzz
        COMMAND fuzz_${name} --seconds 1 --seed 1 ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
    endif()
  endfunction()

  almanac_fuzz_target(address almanac_http)
  almanac_fuzz_target(apply almanac_wire)
  almanac_fuzz_target(archive almanac_backup almanac_testing)
  almanac_fuzz_target(client_answer almanac almanac_http almanac_wire)
  almanac_fuzz_target(client_request almanac_gateway almanac_influxql)
  almanac_fuzz_target(command almanac_wire)
  almanac_fuzz_target(config almanac_server_config)
  almanac_fuzz_target(data_node almanac_datanode almanac_test_node_codec)
  almanac_fuzz_target(delta almanac_wire)
  almanac_fuzz_target(entry almanac_wire)
  almanac_fuzz_target(gateway almanac_gateway almanac_testing)
  almanac_fuzz_target(handshake almanac_raft_transport)
  almanac_fuzz_target(http_answer almanac_http_client almanac_kit_sockets)
  almanac_fuzz_target(http_request almanac_http_server)
  almanac_fuzz_target(log_segment almanac_raft_log almanac_testing)
  almanac_fuzz_target(manifest almanac_backup)
  almanac_fuzz_target(metadata almanac_wire)
  almanac_fuzz_target(node_file almanac_store almanac_testing)
  almanac_fuzz_target(peer_frame almanac_raft_transport)
  almanac_fuzz_target(peer_json almanac_server_api)
  almanac_fuzz_target(query almanac_http almanac_server_auth)
  almanac_fuzz_target(raft_message almanac_raft)
  almanac_fuzz_target(s3_answer almanac_s3)
  almanac_fuzz_target(snapshot almanac_wire)
  almanac_fuzz_target(snapshot_file almanac_raft_snapshot almanac_testing)
  almanac_fuzz_target(token almanac_credentials almanac_server_auth)
  almanac_fuzz_target(tool_answer almanac_ctl Boost::json)
  almanac_fuzz_target(tsm almanac_tsm)
endif()

if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl)
  return()
endif()

# The programs are named so that whoever builds for tests knows.
almanac_test_row(fuzz_execute TIER release TIMEOUT 180 PROCESSORS 2 PRESETS release asan LABELS fuzz
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/execute_fuzz.py --seconds 20
          --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>)
