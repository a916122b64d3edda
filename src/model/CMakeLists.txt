# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(model
  SOURCES
    apply.cc apply_database.cc apply_delete_data_node.cc apply_lease.cc apply_member.cc apply_node.cc
    apply_query.cc apply_removal.cc apply_retention.cc apply_shard.cc apply_shard_group.cc apply_subscription.cc
    apply_user.cc client_sessions.cc cluster.cc commands.cc draft.cc exactly_once.cc
    group_id.cc last_copies.cc lookups.cc lower_case.cc retention_rules.cc
    search_column.cc sequences.cc shard_group.cc shard_group_rules.cc shard_index.cc
    shard_owners.cc shard_page.cc shard_table.cc
    state_digest.cc subscription_url.cc user.cc
  DEPS almanac_base)

almanac_test(model_structures_test
  SOURCES persistent_map_test.cc persistent_sequence_test.cc search_column_test.cc shard_table_test.cc
  DEPS almanac_model rapidcheck_gtest rapidcheck)
almanac_test(model_rules_test
  SOURCES last_copies_test.cc lease_limits_test.cc rules_test.cc
  DEPS almanac_model)
almanac_test(model_apply_test
  SOURCES apply_test.cc random_commands.cc scale_test.cc
  DEPS almanac_model)
almanac_test(model_exactly_once_test
  SOURCES exactly_once_test.cc exactly_once_scale_test.cc random_commands.cc
  DEPS almanac_model)
almanac_test(model_transcript_test
  SOURCES transcript_commands.cc transcript_state.cc transcript_test.cc transcript_text.cc
  DEPS almanac_model)
if(ALMANAC_TESTS)
  target_compile_definitions(model_transcript_test PRIVATE
    ALMANAC_SCRIPTS_DIR="${CMAKE_SOURCE_DIR}/tests/scripts")
endif()
