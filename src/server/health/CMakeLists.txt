# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_health SOURCES advice_json.cc capacity_reason.cc catch_up_reason.cc causes.cc clock_reasons.cc outage.cc
  cluster_status.cc gap_reasons.cc gateway_reasons.cc gather.cc health.cc losses.cc node_reasons.cc notes.cc placement_reasons.cc repairs.cc shard_map.cc shard_reasons.cc
  clock_reader.cc copy_notes.cc disks.cc drain_advice.cc expiry_guard.cc host_clocks.cc server_watch.cc stray_reason.cc waiting_nodes.cc
  DEPS almanac_store almanac_server_failover almanac_server_announcements almanac_supervisor_census almanac_server_leases almanac_server_membership almanac_supervisor_placement almanac_supervisor_gaps Boost::json)
almanac_test(health_test PROGRAM shard_tests
  SOURCES catch_up_reason_test.cc causes_test.cc clock_votes_test.cc health_test.cc node_reasons_test.cc shard_map_test.cc shard_reasons_test.cc
          ../../supervisor/process_events_test.cc waiting_nodes_test.cc
  DEPS almanac_server_health almanac_supervisor almanac_supervisor_orders)
almanac_test(verification_test PROGRAM shard_tests TIER slow
  SOURCES verification_conflicts_test.cc verification_schedule_test.cc verification_test.cc
  DEPS almanac_sim_shards almanac_server_health LABELS sim)
almanac_sanitizer_sample(verification_test 3)
