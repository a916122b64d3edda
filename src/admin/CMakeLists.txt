# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
file(GLOB console_files CONFIGURE_DEPENDS ui/*.html ui/*.css ui/*.js ui/*.svg)
set(embedded_console ${CMAKE_CURRENT_BINARY_DIR}/console_files.cc)
add_custom_command(
  OUTPUT ${embedded_console}
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=${embedded_console} "-DFILES=${console_files}"
          -P ${PROJECT_SOURCE_DIR}/cmake/console_files.cmake
  DEPENDS ${console_files} ${PROJECT_SOURCE_DIR}/cmake/console_files.cmake
  COMMENT "Embedding the web console"
  VERBATIM)
set_source_files_properties(${embedded_console} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
almanac_library(admin
  SOURCES ${embedded_console} admin_service.cc console.cc login_tokens.cc removal_request.cc
          remove_meta_node.cc
  DEPS almanac almanac_http_client almanac_http_server
  PRIVATE_DEPS almanac_credentials almanac_http_json Boost::json OpenSSL::Crypto)
almanac_test(admin_test PROGRAM foundation_tests
  SOURCES login_tokens_test.cc removal_request_test.cc DEPS almanac_admin)
