# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Scenarios with data nodes. Each is written once and runs against the fake and against real nodes.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# Registers the scenario SCRIPT as the test NAME. Further arguments go to the scenario.
function(almanac_scenario name script timeout labels)
  set(programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>)
  if(--gateways IN_LIST ARGN)
    list(APPEND programs $<TARGET_FILE:influxd-gateway>)
  endif()
  add_test(NAME ${name} COMMAND ${ALMANAC_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run ${script} ${ARGN}
                                --bin $<TARGET_FILE_DIR:influxd-meta> --programs ${programs})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77 LABELS "${labels}")
endfunction()

# almanac_data_node_test(NAME TIMEOUT [LABEL...]) registers NAME.py twice: fake_nodes_NAME with the label `cluster`,
# and real_nodes_NAME with the label `real-nodes`, which is skipped without ALMANAC_DATA_NODE. Both get the given labels.
function(almanac_data_node_test name timeout)
  almanac_scenario(fake_nodes_${name} ${name} ${timeout} "cluster;${ARGN}" --nodes fake)
  almanac_scenario(real_nodes_${name} ${name} ${timeout} "real-nodes;${ARGN}" --nodes real)
endfunction()

# answers/
almanac_data_node_test(moving_answers_test 1800 long)
almanac_data_node_test(placement_test 900 long)
almanac_data_node_test(truncation_test 120 long)
# The fake computes no query results.
almanac_scenario(real_nodes_answers_test answers_test 3600 "real-nodes;long" --nodes real)

# backups/
almanac_data_node_test(backup_test 240 long)
almanac_data_node_test(backup_changes_test 400 long)
almanac_data_node_test(backup_churn_test 1200 long)
almanac_data_node_test(backup_directories_test 240)
almanac_data_node_test(backup_load_test 900 long)
almanac_data_node_test(backup_losses_test 240)
almanac_data_node_test(backup_skip_compare_test 900 long)
almanac_data_node_test(backup_verdicts_test 600 long)
almanac_data_node_test(backup_witness_test 400)
almanac_data_node_test(bucket_test 240)
almanac_data_node_test(bucket_faults_test 1800 long)
almanac_data_node_test(bucket_minio_test 900 long)
almanac_data_node_test(bucket_providers_test 400 long)

# basics/
almanac_data_node_test(access_test 240 long)
almanac_data_node_test(any_bytes_test 120)
almanac_data_node_test(events_test 120)
almanac_data_node_test(events_api_test 240 long)
almanac_data_node_test(failover_test 240)
almanac_data_node_test(first_server_test 240)
almanac_data_node_test(join_test 180)
almanac_data_node_test(meta_client_test 240)
almanac_data_node_test(mistakes_test 180)
almanac_data_node_test(restart_test 240)
almanac_data_node_test(rollout_test 240)
almanac_data_node_test(secret_change_test 600 long)
almanac_data_node_test(secure_test 120)
almanac_data_node_test(telegraf_test 400 long)
almanac_data_node_test(write_query_test 240)

# disks/
almanac_data_node_test(confirm_loss_test 120)
almanac_data_node_test(disk_rollback_test 900 long)
almanac_data_node_test(disk_seeds_test 1800 long)
almanac_data_node_test(disks_test 1500 long)
almanac_data_node_test(emptied_nodes_test 900 long)
almanac_data_node_test(full_disk_test 900 long)
almanac_data_node_test(hidden_faults_test 900 long)
almanac_data_node_test(hidden_points_test 600 long)
# The fake counts no failed writes.
almanac_scenario(real_nodes_unseen_copies_test unseen_copies_test 400 "real-nodes;long" --nodes real)
almanac_data_node_test(index_test 900 long)
almanac_data_node_test(loss_verdicts_test 600 long)
almanac_data_node_test(lost_shards_test 600 long)
almanac_data_node_test(node_faults_test 180 long)
almanac_data_node_test(refill_waits_test 900 long)
almanac_data_node_test(struck_jobs_test 900 long)
almanac_data_node_test(two_disks_test 600 long)
almanac_scenario(power_kit_test power_cut_test 120 cluster Kit)
# The fake has no tsi1 files.
almanac_scenario(real_nodes_power_cut_ext4_test power_cut_test 1800 "real-nodes;long" --nodes real -k Ext4)
almanac_scenario(real_nodes_power_cut_xfs_test power_cut_test 1800 "real-nodes;long" --nodes real -k Xfs)

# jobs/
# The fake cannot count a range of time.
almanac_scenario(real_nodes_busy_moves_test busy_moves_test 3600 "real-nodes;long" --nodes real BelowHalfTheRate DuringTheRounds)
almanac_scenario(real_nodes_large_moves_test busy_moves_test 3600 "real-nodes;long" --nodes real LikeTenGigabytes)
almanac_scenario(real_nodes_joining_test joining_test 1800 "real-nodes;long" --nodes real)
almanac_scenario(real_nodes_thin_link_test thin_link_test 600 "real-nodes;long" --nodes real)
# The fake does not compact by levels.
almanac_scenario(real_nodes_lapse_test lapse_test 1800 "real-nodes;long" --nodes real)
almanac_data_node_test(deletes_test 900 long)
almanac_data_node_test(earlier_copies_test 400 long)
almanac_data_node_test(hung_delete_test 1200 long)
almanac_data_node_test(job_routes_test 120)
almanac_data_node_test(long_transfers_test 900 long)
almanac_data_node_test(many_moves_test 1500 long)
almanac_data_node_test(merge_test 400 long)
almanac_data_node_test(moves_test 240)
almanac_data_node_test(no_loss_test 600 long)
almanac_data_node_test(outage_test 400 long)
almanac_data_node_test(outdated_owners_test 600 long)
almanac_data_node_test(planner_test 400 long)
almanac_data_node_test(interrupted_commands_test 400 long)
almanac_data_node_test(progress_test 180 long)
almanac_data_node_test(rebalance_test 900 long)
almanac_data_node_test(shard_copies_test 180 long)
almanac_data_node_test(shrink_hook_test 600 long)
almanac_data_node_test(slow_jobs_test 1200 long)
almanac_data_node_test(stalled_jobs_test 600 long)
almanac_data_node_test(strays_test 400 long)
almanac_data_node_test(stuck_nodes_test 900 long)
almanac_data_node_test(unreachable_nodes_test 300 long)

# reboots/
almanac_data_node_test(catching_up_test 900 long)
almanac_data_node_test(continuous_queries_test 1800 long)
almanac_data_node_test(former_holders_test 900 long)
almanac_data_node_test(haproxy_test 600 long)
almanac_data_node_test(maintenance_test 900 long)
almanac_data_node_test(missed_writes_test 600 long)
almanac_data_node_test(rare_runs_test 900 long)
# The fake computes no query results, and has no TLS.
almanac_scenario(real_nodes_quick_return_test quick_return_test 3600 "real-nodes;long" --nodes real)
almanac_scenario(real_nodes_reboot_test reboot_test 3600 "real-nodes;long" --nodes real)

# restores/
almanac_data_node_test(backup_single_node_test 120)
almanac_data_node_test(restore_choice_test 300 long)
almanac_data_node_test(restore_cluster_test 600 long)
almanac_data_node_test(restore_faults_test 900 long)
almanac_data_node_test(restore_merge_test 400)
almanac_data_node_test(restore_partial_test 400)
almanac_data_node_test(restore_points_test 240)
almanac_data_node_test(restore_single_node_test 300)
almanac_data_node_test(stale_restore_test 120)

# servers/
almanac_scenario(site_kit_test distance_test 120 "cluster;long" Kit)
almanac_scenario(fake_nodes_distance_test distance_test 300 "cluster;long" --nodes fake Costs)
almanac_scenario(real_nodes_distance_test distance_test 300 "real-nodes;long" --nodes real Costs)
almanac_data_node_test(early_expiry_test 400 long)
almanac_data_node_test(rebuild_mishaps_test 400 long)
almanac_data_node_test(sick_machine_test 900 long)
almanac_data_node_test(sick_server_test 600 long)
almanac_data_node_test(tool_elections_test 1200 long)
almanac_data_node_test(wrong_clock_test 400 long)

# status/
almanac_data_node_test(advice_test 400 long)
almanac_data_node_test(busy_shards_test 600 long)
almanac_data_node_test(conditions_test 900 long)
almanac_data_node_test(harmless_reads_test 400 long)
almanac_data_node_test(replica_health_test 180)
almanac_data_node_test(status_test 240)
almanac_data_node_test(status_faults_test 2400 long)
almanac_data_node_test(status_proof_test 240 long)
almanac_data_node_test(usage_test 400 long)
almanac_data_node_test(verification_test 900 long)
almanac_data_node_test(wide_test 900 long)
# The fake computes no continuous queries.
almanac_scenario(real_nodes_ordinary_life_test ordinary_life_test 1500 "real-nodes;long" --nodes real)

# sweeps/
# The faults are injected into a real node's system calls.
almanac_scenario(real_nodes_fault_sweep_test fault_sweep_test 1800 "real-nodes;long")
add_test(NAME fault_injector_test COMMAND ${ALMANAC_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run fault_injector_test)
set_tests_properties(fault_injector_test PROPERTIES TIMEOUT 60 SKIP_RETURN_CODE 77 LABELS unit)
# The matrix of commands and conditions: a sample for the slow tier, every cell on fakes, and a sample on real nodes.
almanac_scenario(fake_nodes_matrix_sample_test matrix_test 600 cluster --quick 6 --seed 1)
foreach(half 1 2)
  almanac_scenario(fake_nodes_matrix_${half}_test matrix_test 3600 "cluster;long" --half ${half})
  set_tests_properties(fake_nodes_matrix_${half}_test PROPERTIES PROCESSORS 2)
endforeach()
almanac_scenario(real_nodes_matrix_test matrix_test 1800 "real-nodes;long" --nodes real --minutes 14)
set_tests_properties(real_nodes_matrix_test real_nodes_fault_sweep_test PROPERTIES PROCESSORS 1)

# upgrades/
almanac_data_node_test(old_buckets_test 240 long)
almanac_data_node_test(old_tools_test 600 long)
almanac_data_node_test(upgrade_test 1500 long)

# Scenarios behind gateways. They are skipped without nft, or without the right to create a network namespace.
function(almanac_gateway_test name script timeout labels)
  almanac_scenario(${name} ${script} ${timeout} "${labels}" ${ARGN} --gateways)
endfunction()
almanac_gateway_test(fake_nodes_gateways_test gateways_test 240 cluster Reads)
almanac_gateway_test(fake_nodes_gateway_changes_test gateways_test 400 "cluster;long"
                     NewLeader TwoReturns UnknownQueues DownMembers Reports)
almanac_gateway_test(real_nodes_outrun_moves_test busy_moves_test 1800 "real-nodes;long" --nodes real AboveTheRate)
almanac_gateway_test(real_nodes_gateways_test gateways_test 400 "real-nodes;long" --nodes real)
foreach(name answers_test moving_answers_test)
  almanac_gateway_test(real_nodes_gateway_${name} ${name} 2400 "real-nodes;long" BehindGateways --nodes real)
endforeach()
almanac_gateway_test(real_nodes_sites_test sites_test 1500 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_returns_test returns_test 1800 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_doubts_test doubts_test 900 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_unfit_nodes_test unfit_nodes_test 1200 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_status_alarms_test status_alarms_test 1200 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_status_mistakes_test status_mistakes_test 900 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_gateway_streams_test gateway_streams_test 1200 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_gateway_lease_test continuous_queries_test 400 "real-nodes;long" --nodes real -k its_gateway)
almanac_gateway_test(real_nodes_gateway_queries_test generated_queries_test 2400 "real-nodes;long" --nodes real)
almanac_gateway_test(real_nodes_gateway_reboot_test reboot_test 3600 "real-nodes;long" --nodes real
                     -k behind_gateways -k every_host)
almanac_gateway_test(real_nodes_gateway_matrix_test matrix_test 1200 "real-nodes;long" --nodes real --minutes 5)
set_tests_properties(real_nodes_gateway_matrix_test PROPERTIES PROCESSORS 1)
# HAProxy takes a node out if a TLS handshake needs a second.
set_tests_properties(real_nodes_reboot_test real_nodes_gateway_reboot_test PROPERTIES PROCESSORS 1)
# It is also skipped without ALMANAC_REFERENCE_META.
almanac_gateway_test(real_nodes_healthy_day_test healthy_day_test 2400 "real-nodes;long" --nodes real)
