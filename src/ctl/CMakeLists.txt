# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(ctl
  SOURCES commands/add_meta.cc arguments.cc commands/backup.cc connection/cluster_route.cc connection/leader_request.cc commands/check_config.cc command_table.cc commands/data_nodes.cc commands/documents.cc commands/events.cc errors.cc commands/health.cc invocation.cc commands/join.cc json_answers.cc lost_quorum.cc
          output/metadata_changes.cc dry_run/plan_data.cc dry_run/plan_meta.cc prompt_input.cc commands/show_config.cc survey.cc wait.cc commands/watch.cc
          commands/leases.cc commands/leave.cc commands/raft.cc commands/remove_meta.cc run.cc commands/shards.cc commands/show.cc commands/show_shards.cc output/table.cc output/terminal_text.cc commands/token.cc
          commands/transfer_leader.cc command_line/flag_order.cc connection/refusals.cc connection/requests.cc
          connection/attended_fetch.cc connection/shard_reader.cc output/spool.cc
          commands/completion.cc dry_run/confirm_loss.cc
          connection/global_flags.cc connection/layers.cc connection/server_choice.cc connection/settings.cc
          commands/census.cc commands/restore.cc connection/current_metadata.cc
          restore/absent_copies.cc restore/command.cc restore/losses.cc restore/points_restore.cc restore/restore_client.cc
          restore/cluster_restore.cc restore/older_backups.cc restore/other_backups.cc
          restore/homes.cc restore/merge.cc restore/merge_client.cc restore/merge_review.cc
          restore/merge_claim.cc restore/shard_ids.cc
          restore/abandon.cc restore/unrestored_text.cc restore/review.cc restore/skipped_copies.cc
          command_line/help.cc command_line/times.cc status/advice.cc status/disks.cc status/workload.cc
          commands/access.cc command_line/new_password.cc output/access_tables.cc
          jobs/job_client.cc jobs/job_commands.cc jobs/job_steps.cc jobs/job_text.cc jobs/strays.cc jobs/give_up_shards.cc jobs/recompute.cc
          jobs/cancellation.cc jobs/shard_change.cc output/live_line.cc output/progress_report.cc status/command.cc status/screen.cc
          backup/comparison.cc backup/metadata.cc backup/options.cc backup/report.cc backup/run.cc
          backup/accepted_losses.cc backup/disturbed_shards.cc backup/location.cc backup/statistics_access.cc
          commands/maintenance.cc commands/placement.cc
          usage/measurements.cc usage/usage_command.cc usage/usage_text.cc output/wrapped_text.cc
  DEPS almanac_backup almanac_datanode almanac_credentials almanac_http_client almanac_http_identify Boost::json
  PRIVATE_DEPS almanac almanac_http_json almanac_model almanac_server_config almanac_wire)
almanac_test(ctl_test PROGRAM tool_tests
  SOURCES commands/config_test.cc output/metadata_changes_test.cc next_steps_test.cc prompt_input_test.cc commands/removals_test.cc run_test.cc output/table_test.cc
          connection/shard_reader_test.cc output/progress_report_test.cc status/command_test.cc
          jobs/job_commands_test.cc commands/maintenance_test.cc command_line/mistakes_test.cc tls_advice_test.cc
          command_line/times_test.cc
  DEPS almanac_kit_sockets almanac_kit_certificates almanac_ctl almanac_http_server almanac_testing Boost::json OpenSSL::Crypto)
