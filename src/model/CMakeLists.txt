# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(model
  SOURCES
    access/access.cc access/permissions.cc apply/access_authority.cc apply/apply_access.cc apply/derived_grants.cc apply/restored_databases.cc
    apply/apply.cc apply/apply_database.cc apply/apply_delete_data_node.cc apply/apply_lease.cc apply/apply_member.cc apply/apply_node.cc
    apply/apply_query.cc apply/apply_removal.cc apply/apply_retention.cc apply/apply_shard.cc apply/apply_shard_group.cc apply/apply_subscription.cc
    apply/apply_user.cc client_sessions.cc cluster.cc commands.cc apply/draft.cc apply/exactly_once.cc
    group_id.cc lookups.cc apply/lower_case.cc apply/retention_rules.cc
    apply/apply_copy_records.cc jobs/copy_records.cc apply/apply_job.cc apply/apply_placement.cc backups/backup_extras.cc
    jobs/barrier_database.cc placement/placement.cc jobs/shard_jobs.cc
    containers/search_column.cc sequences.cc shard_group.cc apply/shard_group_rules.cc index/shard_index.cc
    shard_owners.cc index/shard_page.cc index/shard_table.cc
    events/describe_databases.cc events/describe_jobs.cc events/describe_nodes.cc events/describe_shards.cc events/describe_users.cc
    events/event.cc events/event_history.cc events/record.cc
    conditions/observations.cc apply/apply_observations.cc events/describe_observations.cc
    conditions/doubts.cc apply/apply_doubts.cc conditions/gaps.cc apply/apply_gaps.cc apply/apply_deletes.cc
    backups/restores.cc apply/apply_restore.cc apply/restore_rules.cc events/describe_restores.cc
    conditions/disks.cc apply/apply_disks.cc conditions/maintenance.cc apply/apply_maintenance.cc
    apply/apply_database_moves.cc apply/moving_groups.cc conditions/evidence.cc apply/evidence_rules.cc
    placement/capacity.cc placement/homes.cc apply/apply_homes.cc apply/home_rules.cc events/describe_homes.cc
    apply/apply_runners.cc queries/query_access.cc queries/query_reach.cc
    directory_name.cc state_digest.cc apply/subscription_url.cc user.cc
  DEPS almanac_base almanac_influxql)

almanac_test(model_structures_test PROGRAM property_tests OPTIMIZED TIER slow PRESETS release asan tsan
  SOURCES containers/persistent_map_test.cc containers/persistent_sequence_test.cc containers/search_column_test.cc index/shard_table_test.cc
  DEPS almanac_model rapidcheck_gtest rapidcheck)
almanac_test(model_event_history_test PROGRAM property_tests OPTIMIZED TIER slow
  SOURCES events/event_history_test.cc DEPS almanac_model)
almanac_test(model_rules_test PROGRAM state_tests
  SOURCES apply/access_test.cc apply/lease_limits_test.cc apply/origin_rules_test.cc apply/rules_test.cc queries/query_reach_test.cc
          backups/restores_test.cc queries/query_access_test.cc
  DEPS almanac_model)
almanac_test(model_apply_test PROGRAM property_tests OPTIMIZED TIER slow
  SOURCES apply/apply_test.cc apply/scale_test.cc
  DEPS almanac_kit_random_commands almanac_model)
almanac_test(model_exactly_once_test PROGRAM property_tests OPTIMIZED TIER slow
  SOURCES apply/exactly_once_test.cc apply/exactly_once_scale_test.cc
  DEPS almanac_kit_random_commands almanac_model)
almanac_test(model_transcript_test PROGRAM state_tests
  SOURCES apply/transcript_test.cc
  DEPS almanac_kit_transcripts almanac_model
  DEFINITIONS ALMANAC_SCRIPTS_DIR="${CMAKE_SOURCE_DIR}/tests/scripts")
