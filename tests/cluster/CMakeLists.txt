# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes on loopback: they form, replicate, are killed, stopped, moved and fed with garbage.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_cluster_test(NAME OPTION...) registers NAME.py with the options of almanac_test_row. The command names the
# programs that must be built. PROCESSORS 2 is for a test that keeps two cores busy, or measures pauses of the service.
function(almanac_cluster_test name)
  almanac_test_row(cluster_${name} ${ARGN} LABELS cluster static
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
            --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
            $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-example> $<TARGET_FILE:almanac-secure-client>
            $<TARGET_FILE:almanac-fake-data-node>)
endfunction()

if(TARGET influxd-gateway)
  almanac_test_row(cluster_demo_test TIER slow TIMEOUT 300 LABELS cluster static
    COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/demo_test.py
            --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
            $<TARGET_FILE:influxd-gateway> $<TARGET_FILE:almanac-example> $<TARGET_FILE:almanac-fake-data-node>)
endif()
almanac_cluster_test(kill_test TIER release TIMEOUT 300 PROCESSORS 2)
almanac_cluster_test(stop_test TIER release TIMEOUT 240 PROCESSORS 2)
almanac_cluster_test(restart_test TIER slow TIMEOUT 240)
almanac_cluster_test(membership_test TIER ci TIMEOUT 400 PROCESSORS 2)
almanac_cluster_test(removal_test TIER ci TIMEOUT 300 PROCESSORS 2)
almanac_cluster_test(joining_test TIER release TIMEOUT 300 PROCESSORS 2 LABELS turn:1)
almanac_cluster_test(join_names_test TIER slow TIMEOUT 240)
almanac_cluster_test(readmission_test TIER slow TIMEOUT 300)
almanac_cluster_test(rollout_test TIER quick TIMEOUT 240)
almanac_cluster_test(rollout_changes_test TIER slow TIMEOUT 240)
almanac_test_row(cluster_rollout_30_test TIER release TIMEOUT 900 LABELS cluster static ENVIRONMENT ALMANAC_ROLLOUTS=30
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/rollout_test.py
          --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
          -- Rollouts.test_without_a_join_list)
almanac_cluster_test(stale_dns_test TIER release TIMEOUT 400 MAY_SKIP)
almanac_cluster_test(elections_test TIER release TIMEOUT 400 PROCESSORS 2 MAY_SKIP LABELS turn:2)
almanac_cluster_test(tie_breaker_test TIER release TIMEOUT 400 MAY_SKIP)
almanac_cluster_test(address_test TIER slow TIMEOUT 180)
almanac_cluster_test(recover_test TIER slow TIMEOUT 240)
almanac_cluster_test(import_test TIER quick TIMEOUT 120)
almanac_cluster_test(restore_test TIER quick TIMEOUT 120)
almanac_cluster_test(input_test TIER quick TIMEOUT 120)
almanac_cluster_test(auth_test TIER slow TIMEOUT 240)
almanac_cluster_test(secure_example_test TIER quick TIMEOUT 120)
almanac_cluster_test(access_test TIER quick TIMEOUT 240)
almanac_cluster_test(guards_test TIER quick TIMEOUT 120)
almanac_cluster_test(exactly_once_test TIER quick TIMEOUT 240)
almanac_cluster_test(consistent_read_test TIER slow TIMEOUT 120)
almanac_cluster_test(announce_test TIER quick TIMEOUT 180)
almanac_cluster_test(data_nodes_test TIER slow TIMEOUT 180)
almanac_cluster_test(operate_test TIER quick TIMEOUT 240)
almanac_cluster_test(log_test TIER quick TIMEOUT 120)
almanac_cluster_test(metrics_test TIER quick TIMEOUT 120)
almanac_cluster_test(ctl_test TIER slow TIMEOUT 180)
almanac_cluster_test(ctl_changes_test TIER slow TIMEOUT 180)
almanac_cluster_test(ctl_files_test TIER slow TIMEOUT 180)
almanac_cluster_test(ctl_leader_test TIER slow TIMEOUT 240)
almanac_cluster_test(ctl_one_address_test TIER quick TIMEOUT 180 MAY_SKIP)
almanac_cluster_test(relay_test TIER quick TIMEOUT 120)
almanac_cluster_test(ctl_settings_test TIER quick TIMEOUT 120)
almanac_cluster_test(ctl_words_test TIER quick TIMEOUT 120)
almanac_cluster_test(idle_test TIER quick TIMEOUT 120)
almanac_cluster_test(show_shards_test TIER quick TIMEOUT 120)
almanac_cluster_test(host_test TIER slow TIMEOUT 180)
almanac_cluster_test(network_test TIER slow TIMEOUT 180 MAY_SKIP)
almanac_cluster_test(library_test TIER slow TIMEOUT 180 MAY_SKIP)
almanac_cluster_test(former_members_test TIER slow TIMEOUT 180 MAY_SKIP)
