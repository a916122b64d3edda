# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# libalmanac: the metadata client. Its interface is include/almanac alone.
add_library(almanac STATIC
  cache/auth_cache.cc api/authorization.cc rpc/authorization_header.cc client_errors.cc rpc/command_runner.cc core.cc
  json_answers.cc options.cc api/logging.cc api/meta_client.cc api/meta_client_databases.cc api/meta_client_nodes.cc
  api/meta_client_servers.cc api/meta_client_shards.cc api/meta_client_users.cc api/metadata.cc
  api/metadata_views.cc cache/delta_sync.cc cache/poller.cc rpc/router.cc rpc/contacts.cc rpc/cluster_choice.cc
  cache/saved_state.cc rpc/server_list.cc rpc/session.cc rpc/shared_connections.cc cache/snapshot_answer.cc cache/snapshot_cell.cc)
target_include_directories(almanac PUBLIC ${PROJECT_SOURCE_DIR}/include PRIVATE ${PROJECT_SOURCE_DIR}/src)
add_library(almanac::almanac ALIAS almanac)
target_compile_options(almanac PRIVATE ${ALMANAC_WARNINGS})
almanac_precompile(almanac almanac_common_headers)
almanac_keep_planted_sources_apart()
target_link_libraries(almanac PRIVATE
  almanac_base almanac_credentials almanac_http almanac_http_client almanac_http_json almanac_model almanac_wire
  Boost::json OpenSSL::Crypto)
almanac_test(client_test PRESETS release asan tsan
  SOURCES cache/auth_cache_test.cc api/authorization_test.cc api/command_calls_test.cc client_errors_test.cc
          rpc/credentials_test.cc rpc/execute_test.cc cache/following_test.cc api/logging_test.cc opening_test.cc cache/saved_state_test.cc
          cache/delta_sync_test.cc rpc/session_test.cc cache/snapshot_cell_test.cc rpc/strangers_test.cc
          cache/rollback_test.cc rpc/cluster_choice_test.cc rpc/contacts_test.cc
  DEPS almanac_kit_client almanac almanac_base almanac_http almanac_http_client almanac_model almanac_testing
       almanac_wire)
# Replaces operator new, so that it stands alone; sanitizers bring their own.
if(NOT ALMANAC_SANITIZE)
  almanac_test(client_metadata_test
      SOURCES api/metadata_test.cc
    DEPS almanac_kit_client almanac almanac_base almanac_http almanac_http_client almanac_model almanac_testing
         almanac_wire)
endif()
