# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Scenarios with data nodes. Each is written once and runs against the fake and against real nodes.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_scenario_row(NAME SCRIPT OPTION... [ARGS word...]) registers one run of SCRIPT.py, with the options of
# almanac_test_row.
function(almanac_scenario_row name script)
  cmake_parse_arguments(A "" "" ARGS ${ARGN})
  set(programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>)
  if(--gateways IN_LIST A_ARGS)
    list(APPEND programs $<TARGET_FILE:influxd-gateway>)
  endif()
  file(GLOB path RELATIVE ${PROJECT_SOURCE_DIR}/tests */${script}.py)
  if(NOT path)
    message(FATAL_ERROR "${name}: no folder of tests/data_nodes has ${script}.py")
  endif()
  cmake_path(GET path PARENT_PATH folder)
  almanac_test_row(${name} ${A_UNPARSED_ARGUMENTS} FOLDER ${folder} MAY_SKIP
    COMMAND ${ALMANAC_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run ${script} ${A_ARGS}
            --bin $<TARGET_FILE_DIR:influxd-meta> --programs ${programs})
endfunction()

# almanac_scenario(NAME TIMEOUT seconds [FAKE tier...] [REAL tier...] [SCRIPT name] [FAKE_PRESETS preset...]
#                  [PROCESSORS count] [LABELS ...] [ARGS word...])
#   FAKE registers fake_nodes_NAME in those tiers, and REAL registers real_nodes_NAME. SCRIPT defaults to NAME.
#   `FAKE all` is only for a scenario whose every step also runs on real nodes, because the release check omits it.
function(almanac_scenario name)
  cmake_parse_arguments(A "" "SCRIPT;TIMEOUT;PROCESSORS" "FAKE;REAL;FAKE_PRESETS;LABELS;ARGS" ${ARGN})
  if(DEFINED A_UNPARSED_ARGUMENTS OR NOT (A_FAKE OR A_REAL))
    message(FATAL_ERROR "${name} needs FAKE or REAL with a tier, and only the keywords of almanac_scenario")
  endif()
  if(NOT A_SCRIPT)
    set(A_SCRIPT ${name})
  endif()
  set(options TIMEOUT ${A_TIMEOUT} PROCESSORS ${A_PROCESSORS})
  if(A_FAKE)
    almanac_scenario_row(fake_nodes_${name} ${A_SCRIPT} ${options} TIER ${A_FAKE} PRESETS ${A_FAKE_PRESETS}
                         LABELS cluster ${A_LABELS} ARGS --nodes fake ${A_ARGS})
  endif()
  if(A_REAL)
    almanac_scenario_row(real_nodes_${name} ${A_SCRIPT} ${options} TIER ${A_REAL}
                         LABELS real-nodes ${A_LABELS} ARGS --nodes real ${A_ARGS})
  endif()
endfunction()

# answers/
almanac_scenario(moving_answers_test TIMEOUT 1800 FAKE all REAL release)
almanac_scenario(placement_test TIMEOUT 900 FAKE all REAL real)
almanac_scenario(defaults_test TIMEOUT 600 FAKE slow REAL real)
almanac_scenario(truncation_test TIMEOUT 120 FAKE quick REAL real)
# The fake computes no query results.
almanac_scenario(answers_test TIMEOUT 3600 REAL release)

# backups/
almanac_scenario(backup_test TIMEOUT 240 FAKE all REAL real)
almanac_scenario(backup_advice_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(backup_changes_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(backup_churn_test TIMEOUT 1200 FAKE release REAL release)
almanac_scenario(backup_directories_test TIMEOUT 240 FAKE slow REAL slow real)
almanac_scenario(backup_doubts_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(backup_load_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(backup_losses_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(backup_skip_compare_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(backup_verdicts_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(backup_witness_test TIMEOUT 400 FAKE slow REAL slow real)
almanac_scenario(bucket_test TIMEOUT 240 FAKE slow REAL slow real)
almanac_scenario(bucket_faults_test TIMEOUT 1800 FAKE all REAL release)
almanac_scenario(bucket_minio_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(bucket_providers_test TIMEOUT 400 FAKE all REAL real)

# basics/
almanac_scenario(access_test TIMEOUT 240 FAKE all REAL real)
almanac_scenario(any_bytes_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(events_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(events_api_test TIMEOUT 240 FAKE all REAL real)
almanac_scenario(failover_test TIMEOUT 240 FAKE slow REAL slow real)
almanac_scenario(first_server_test TIMEOUT 240 FAKE slow REAL slow real)
almanac_scenario(join_test TIMEOUT 180 FAKE slow REAL slow real)
almanac_scenario(meta_client_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(mistakes_test TIMEOUT 180 FAKE slow REAL slow real)
almanac_scenario(restart_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(rollout_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(secret_change_test TIMEOUT 600 FAKE all REAL real)
almanac_scenario(secure_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(telegraf_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(write_query_test TIMEOUT 240 FAKE quick REAL quick real)

# disks/
almanac_scenario(confirm_loss_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(disk_rollback_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(disk_seeds_test TIMEOUT 1800 FAKE all REAL release)
almanac_scenario(disks_test TIMEOUT 1500 FAKE ci REAL release)
almanac_scenario(emptied_nodes_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(full_disk_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(hidden_faults_test TIMEOUT 900 FAKE release REAL real)
almanac_scenario(hidden_points_test TIMEOUT 600 FAKE all REAL release)
# The fake counts no failed writes.
almanac_scenario(unseen_copies_test TIMEOUT 400 REAL release)
almanac_scenario(index_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(loss_verdicts_test TIMEOUT 600 FAKE ci REAL real)
almanac_scenario(lost_shards_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(node_faults_test TIMEOUT 180 FAKE all REAL real)
almanac_scenario(refill_waits_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(struck_jobs_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(two_disks_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario_row(power_kit_test power_cut_test TIER quick TIMEOUT 120 LABELS cluster ARGS Kit)
# The fake has no tsi1 files.
almanac_scenario(power_cut_ext4_test SCRIPT power_cut_test TIMEOUT 1800 REAL release ARGS -k Ext4)
almanac_scenario(power_cut_xfs_test SCRIPT power_cut_test TIMEOUT 1800 REAL release ARGS -k Xfs)

# jobs/
# The fake cannot count a range of time.
almanac_scenario(busy_moves_test TIMEOUT 3600 REAL release ARGS BelowHalfTheRate DuringTheRounds)
# It needs a core, or else the client outruns the merge.
almanac_scenario(large_moves_test SCRIPT busy_moves_test TIMEOUT 3600 REAL release PROCESSORS 1 ARGS LikeTenGigabytes)
almanac_scenario(joining_test TIMEOUT 1800 REAL release)
almanac_scenario(thin_link_test TIMEOUT 600 REAL real)
# The fake does not compact by levels.
almanac_scenario(lapse_test TIMEOUT 1800 REAL release)
almanac_scenario(deletes_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(earlier_copies_test TIMEOUT 400 FAKE release REAL real)
almanac_scenario(hung_delete_test TIMEOUT 1200 FAKE all REAL release)
almanac_scenario(job_routes_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(long_transfers_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(many_moves_test TIMEOUT 1500 FAKE all REAL release)
almanac_scenario(merge_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(moves_test TIMEOUT 240 FAKE quick REAL quick real FAKE_PRESETS release tsan)
almanac_scenario(no_loss_test TIMEOUT 600 FAKE ci REAL release FAKE_PRESETS release tsan)
almanac_scenario(outage_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(outdated_owners_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(planner_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(interrupted_commands_test TIMEOUT 400 FAKE slow REAL slow real)
almanac_scenario(progress_test TIMEOUT 180 FAKE all REAL real)
almanac_scenario(rebalance_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(shard_copies_test TIMEOUT 180 FAKE all REAL real)
almanac_scenario(shrink_hook_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(slow_jobs_test TIMEOUT 1200 FAKE all REAL release)
almanac_scenario(stalled_jobs_test TIMEOUT 600 FAKE all REAL real)
almanac_scenario(strays_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(stuck_nodes_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(unreachable_nodes_test TIMEOUT 300 FAKE all REAL real)

# reboots/
almanac_scenario(catching_up_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(continuous_queries_test TIMEOUT 1800 FAKE ci REAL release)
almanac_scenario(former_holders_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(undecided_test TIMEOUT 300 FAKE slow REAL release)
almanac_scenario(haproxy_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(lost_handoff_test TIMEOUT 3600 FAKE all REAL release)
almanac_scenario(maintenance_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(missed_writes_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(rare_runs_test TIMEOUT 900 FAKE release REAL release)
# The fake computes no query results, and has no TLS.
almanac_scenario(quick_return_test TIMEOUT 3600 REAL release)
# It needs a core, because HAProxy takes a node out if a TLS handshake needs a second.
almanac_scenario(reboot_test TIMEOUT 3600 REAL release PROCESSORS 1)

# restores/
almanac_scenario(backup_single_node_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(restore_choice_test TIMEOUT 300 FAKE release REAL real)
almanac_scenario(restore_cluster_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(restore_faults_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(restore_merge_test TIMEOUT 400 FAKE slow REAL slow)
almanac_scenario(restore_partial_test TIMEOUT 400 FAKE slow REAL slow real)
almanac_scenario(restore_points_test TIMEOUT 240 FAKE quick REAL quick real)
almanac_scenario(restore_single_node_test TIMEOUT 300 FAKE slow REAL slow real)
almanac_scenario(stale_restore_test TIMEOUT 120 FAKE quick REAL quick real)

# servers/
almanac_scenario_row(site_kit_test distance_test TIER release TIMEOUT 120 LABELS cluster ARGS Kit)
almanac_scenario(distance_test TIMEOUT 300 FAKE all REAL release ARGS Costs)
almanac_scenario(early_expiry_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(rebuild_mishaps_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(sick_machine_test TIMEOUT 900 FAKE release REAL release)
almanac_scenario(sick_server_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(tool_elections_test TIMEOUT 1200 FAKE all REAL release)
almanac_sample(real_nodes_tool_elections_test TIER real ENVIRONMENT ALMANAC_ELECTIONS=10)
almanac_scenario(wrong_clock_test TIMEOUT 400 FAKE all REAL real)

# status/
almanac_scenario(advice_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(busy_shards_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(vanished_server_test TIMEOUT 600 REAL release)
almanac_scenario(conditions_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario_row(endings_test endings_test TIER quick TIMEOUT 60 LABELS cluster)
almanac_scenario(hidden_losses_test TIMEOUT 600 FAKE ci REAL release)
almanac_scenario(incidents_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(harmless_reads_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(replica_health_test TIMEOUT 180 FAKE quick REAL quick real FAKE_PRESETS release tsan)
almanac_scenario(status_test TIMEOUT 240 FAKE slow REAL slow FAKE_PRESETS release tsan)
almanac_scenario(status_faults_test TIMEOUT 2400 FAKE all REAL release)
almanac_scenario(status_proof_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(usage_test TIMEOUT 400 FAKE all REAL release)
if(ALMANAC_SANITIZE STREQUAL "thread")
  # The omitted case times the default schedule under a load with which an instrumented fake cannot keep up.
  set(cases -k Findings -k Secured -k a_pause_in_the_writes)
endif()
almanac_scenario(verification_test TIMEOUT 900 FAKE release REAL release FAKE_PRESETS release tsan ARGS ${cases})
almanac_scenario(wide_test TIMEOUT 900 FAKE all REAL release)
# The fake computes no continuous queries.
almanac_scenario(loopback_address_test TIMEOUT 300 FAKE all REAL release)
almanac_scenario(ordinary_life_test TIMEOUT 1500 REAL release ARGS --gateways)

# sweeps/
# The faults are injected into a real node's system calls.
almanac_scenario_row(real_nodes_fault_sweep_test fault_sweep_test TIER release TIMEOUT 1800 PROCESSORS 1 LABELS real-nodes)
almanac_test_row(fault_injector_test TIER quick TIMEOUT 60 MAY_SKIP LABELS unit FOLDER data_nodes/sweeps
  COMMAND ${ALMANAC_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run fault_injector_test)
# The matrix of commands and conditions: a few short cells, every cell on fakes, and random cells on real nodes.
almanac_scenario(matrix_sample_test SCRIPT matrix_test TIMEOUT 600 FAKE slow ARGS --quick 6 --seed 1)
foreach(half 1 2)
  almanac_scenario(matrix_${half}_test SCRIPT matrix_test TIMEOUT 3600 FAKE all PROCESSORS 2 ARGS --half ${half})
  almanac_sample(fake_nodes_matrix_${half}_test TIER release ARGS --sample 75 --seed ${ALMANAC_SAMPLE_SEED})
endforeach()
almanac_scenario(matrix_test TIMEOUT 1800 REAL all PROCESSORS 1 ARGS --minutes 14)
almanac_sample(real_nodes_matrix_test TIER release ARGS --minutes 0 --sample 40 --seed ${ALMANAC_SAMPLE_SEED})

# upgrades/
almanac_scenario(old_buckets_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(old_tools_test TIMEOUT 240 FAKE all REAL release)
almanac_scenario(stop_all_test TIMEOUT 400 FAKE slow REAL release)
almanac_scenario(upgrade_test TIMEOUT 900 FAKE all REAL release)

# Scenarios behind gateways. They are skipped without nft, or without the right to create a network namespace.
almanac_scenario(gateways_test TIMEOUT 240 FAKE quick LABELS static ARGS Reads --gateways)
almanac_scenario(gateway_changes_test SCRIPT gateways_test TIMEOUT 400 FAKE release
                 ARGS NewLeader TwoReturns UnknownQueues DownMembers Reports --gateways)
almanac_scenario(outrun_moves_test SCRIPT busy_moves_test TIMEOUT 1800 REAL release ARGS AboveTheRate --gateways)
almanac_scenario(gateways_test TIMEOUT 400 REAL real LABELS static ARGS --gateways)
foreach(name answers_test moving_answers_test)
  almanac_scenario(gateway_${name} SCRIPT ${name} TIMEOUT 2400 REAL release ARGS BehindGateways --gateways)
endforeach()
almanac_scenario(cut_handoff_test TIMEOUT 900 REAL release ARGS --gateways)
almanac_scenario(free_space_test TIMEOUT 900 REAL release ARGS --gateways)
# The fake's continuous queries compute no results.
almanac_scenario(fills_test TIMEOUT 1200 REAL release ARGS --gateways)
almanac_sample(real_nodes_fills_test TIER real ARGS -k lost_queue -k last_write -k failed_to_store)
almanac_scenario(recompute_test TIMEOUT 1800 REAL release ARGS --gateways)
almanac_sample(real_nodes_recompute_test TIER real ARGS -k days_of -k setting_off)
almanac_scenario(gap_soak_test TIMEOUT 3600 REAL release ARGS --gateways)
almanac_scenario(silent_senders_test TIMEOUT 1800 REAL release ARGS --gateways)
almanac_scenario(distant_uploads_test SCRIPT distance_test TIMEOUT 600 REAL release ARGS Uploads --gateways)
almanac_scenario(sites_test TIMEOUT 1500 REAL release ARGS --gateways)
almanac_scenario(returns_test TIMEOUT 1800 REAL release ARGS --gateways)
almanac_scenario(doubts_test TIMEOUT 900 REAL release ARGS --gateways)
almanac_scenario(unfit_nodes_test TIMEOUT 1200 REAL release ARGS --gateways)
almanac_scenario(status_alarms_test TIMEOUT 1200 REAL release ARGS --gateways)
almanac_scenario(status_mistakes_test TIMEOUT 900 REAL real ARGS --gateways)
almanac_scenario(gateway_streams_test TIMEOUT 1200 REAL release ARGS --gateways)
almanac_scenario(gateway_lease_test SCRIPT continuous_queries_test TIMEOUT 400 REAL real
                 ARGS -k its_gateway --gateways)
almanac_scenario(gateway_queries_test SCRIPT generated_queries_test TIMEOUT 2400 REAL release
                 ARGS Healthy Faults --gateways)
almanac_scenario(gateway_kills_test SCRIPT generated_queries_test TIMEOUT 2400 REAL all ARGS HundredKills --gateways)
almanac_scenario(leader_changes_test TIMEOUT 1800 REAL release ARGS --gateways)
almanac_scenario(site_outage_test TIMEOUT 1800 REAL release ARGS --gateways)
almanac_scenario(gateway_reboot_test SCRIPT reboot_test TIMEOUT 3600 REAL release PROCESSORS 1
                 ARGS -k behind_gateways -k every_host --gateways)
almanac_scenario(gateway_matrix_test SCRIPT matrix_test TIMEOUT 1200 REAL all PROCESSORS 1 ARGS --minutes 5 --gateways)
math(EXPR seed "${ALMANAC_SAMPLE_SEED} + 1")
almanac_sample(real_nodes_gateway_matrix_test TIER release ARGS --minutes 0 --sample 20 --seed ${seed})
# It is also skipped without ALMANAC_REFERENCE_META.
almanac_scenario(healthy_day_test TIMEOUT 2400 REAL release ARGS --gateways)
