# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_api
  SOURCES
    api.cc call.cc caught_up.cc relay.cc request_id.cc stall_guard.cc streamed_reply.cc
    access/access_json.cc access/access_table.cc access/admin_removals.cc access/command_guards.cc
    access/routes_user.cc access/user_operation.cc
    metadata/routes_backup.cc metadata/routes_browse.cc metadata/routes_events.cc metadata/routes_execute.cc
    metadata/routes_claims.cc metadata/routes_lease.cc metadata/routes_read.cc metadata/routes_restores.cc metadata/routes_snapshot.cc
    servers/routes_announce.cc servers/routes_leadership.cc servers/routes_membership.cc servers/routes_meta_nodes.cc
    servers/routes_operate.cc servers/routes_removal.cc servers/routes_status.cc
    shards/job_parameters.cc shards/jobs_json.cc shards/minimum_warning.cc shards/orphaned_shards.cc shards/routes_census.cc shards/routes_data_nodes.cc
    shards/routes_jobs.cc shards/routes_plans.cc shards/routes_shards.cc shards/routes_show_shards.cc shards/shards_json.cc shards/workload_json.cc
    shards/routes_readiness.cc shards/routes_recompute.cc shards/routes_strays.cc shards/routes_lost_shards.cc shards/routes_fit_shards.cc
    shards/routes_gateways.cc shards/routes_maintenance.cc shards/routes_placement.cc shards/truncation.cc
  DEPS almanac_server_announcements almanac_server_auth almanac_server_failover almanac_supervisor_deletes almanac_server_health almanac_server_leases
       almanac_server_maintenance almanac_server_membership almanac_server_metrics almanac_server_nodes almanac_server_watch almanac_http_server
       almanac_supervisor_ledger almanac_server_tie_breaker
  PRIVATE_DEPS almanac_wire almanac_http_json)

almanac_test(api_test PROGRAM server_tests
  SOURCES expected_nodes_test.cc relay_test.cc routes_test.cc shared_question_test.cc access/user_operation_test.cc shards/shards_json_test.cc
  DEPS almanac_server_api)
