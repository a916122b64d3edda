# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(wire
  SOURCES gateway_protocol.cc protobuf/backward_writer.cc command_codec.cc data_codec.cc schema/data_conversions.cc data_node_codec.cc
          data_reader.cc entry_codec.cc protobuf/field_reader.cc protobuf/layout.cc response_codec.cc
          snapshot_decoder.cc snapshot_encoder.cc protobuf/value.cc backup_codec.cc
          delta_decoder.cc delta_encoder.cc point_codec.cc delete_orders.cc deliveries.cc
  DEPS almanac_base almanac_model)
# In larger units, the helpers of the entry and snapshot codecs have colliding names.
set_target_properties(almanac_wire PROPERTIES UNITY_BUILD_BATCH_SIZE 8)

# Code that protoc makes of proto/almanac. The tables of the codecs do without it: it is the second opinion that the
# tests compare them with. Not ours to warn about. (protobuf_generate() wants the .proto files below this folder.)
if(ALMANAC_TESTS)
  set(gen ${CMAKE_BINARY_DIR}/gen)
  file(MAKE_DIRECTORY ${gen})
  set(sources)
  set(protos)
  foreach(name command data entry snapshot)
    list(APPEND protos ${CMAKE_SOURCE_DIR}/proto/almanac/${name}.proto)
    list(APPEND sources ${gen}/almanac/${name}.pb.cc ${gen}/almanac/${name}.pb.h)
  endforeach()
  add_custom_command(
    OUTPUT ${sources}
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}/proto --cpp_out=${gen} ${protos}
    DEPENDS ${protos} protobuf::protoc
    COMMENT "Generating code from proto/almanac" VERBATIM)
  add_library(almanac_schema STATIC ${sources})
  set_target_properties(almanac_schema PROPERTIES UNITY_BUILD OFF)
  target_include_directories(almanac_schema SYSTEM PUBLIC ${gen})
  target_link_libraries(almanac_schema PUBLIC protobuf::libprotobuf)

  set(recordings ALMANAC_CONFORMANCE_DIR="${CMAKE_SOURCE_DIR}/tests/conformance")
  almanac_test(wire_test PROGRAM property_tests OPTIMIZED TIER slow
    SOURCES codec_properties_test.cc command_codec_test.cc data_codec_test.cc
            data_node_codec_test.cc data_reader_test.cc entry_codec_test.cc
            protobuf/field_reader_test.cc schema/schema_test.cc shared_encoding_test.cc
            snapshot_codec_test.cc
    DEPS almanac_kit_samples almanac_kit_random_commands almanac_test_node_codec almanac_wire almanac_schema Boost::json rapidcheck
    DEFINITIONS ${recordings})
  almanac_test(delta_codec_test PROGRAM property_tests OPTIMIZED TIER slow
    SOURCES delta_codec_test.cc DEPS almanac_kit_random_commands almanac_wire)
  almanac_test(recordings_test PROGRAM property_tests OPTIMIZED TIER slow
    SOURCES recordings_test.cc
    DEPS almanac_kit_recorded_state almanac_wire almanac_schema Boost::json DEFINITIONS ${recordings})
endif()
almanac_test(model_events_test PROGRAM state_tests
  SOURCES events_test.cc DEPS almanac_model almanac_wire)
