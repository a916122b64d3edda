# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes on loopback: they form, replicate, are killed, stopped, moved and fed with garbage.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_cluster_test(NAME TIMEOUT [PROCESSORS]): NAME.py; the programs are named so that whoever builds for tests
# knows. Most of them wait most of the time; two are for what has work for both, or looks at pauses in the service.
function(almanac_cluster_test name timeout)
  add_test(NAME cluster_${name}
           COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
                   --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
                   $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-example> $<TARGET_FILE:almanac-secure-client>
                   $<TARGET_FILE:almanac-fake-data-node>)
  set_tests_properties(cluster_${name} PROPERTIES LABELS cluster TIMEOUT ${timeout})
  if(ARGN)
    set_tests_properties(cluster_${name} PROPERTIES PROCESSORS ${ARGN})
  endif()
endfunction()

almanac_cluster_test(demo_test 240)
almanac_cluster_test(kill_test 300 2)
almanac_cluster_test(stop_test 240 2)
almanac_cluster_test(restart_test 240)
almanac_cluster_test(membership_test 400 2)
almanac_cluster_test(removal_test 300 2)
almanac_cluster_test(joining_test 300 2)
set_property(TEST cluster_kill_test cluster_stop_test cluster_membership_test cluster_removal_test cluster_joining_test
             APPEND PROPERTY LABELS long)
almanac_cluster_test(join_names_test 240)
almanac_cluster_test(readmission_test 300)
almanac_cluster_test(rollout_test 240)
almanac_cluster_test(rollout_changes_test 240)
add_test(NAME cluster_rollout_30_test
         COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/rollout_test.py
                 --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
                 -- Rollouts.test_without_a_join_list)
set_tests_properties(cluster_rollout_30_test PROPERTIES LABELS "cluster;long" TIMEOUT 900
                     ENVIRONMENT ALMANAC_ROLLOUTS=30)
almanac_cluster_test(stale_dns_test 400)
set_tests_properties(cluster_stale_dns_test PROPERTIES LABELS "cluster;long" SKIP_RETURN_CODE 77)
almanac_cluster_test(elections_test 400 2)
almanac_cluster_test(tie_breaker_test 400)
set_tests_properties(cluster_elections_test cluster_tie_breaker_test PROPERTIES LABELS "cluster;long" SKIP_RETURN_CODE 77)
almanac_cluster_test(address_test 180)
almanac_cluster_test(recover_test 240)
almanac_cluster_test(import_test 120)
almanac_cluster_test(restore_test 120)
almanac_cluster_test(input_test 120)
almanac_cluster_test(auth_test 240)
almanac_cluster_test(secure_example_test 120)
almanac_cluster_test(access_test 240)
almanac_cluster_test(guards_test 120)
almanac_cluster_test(exactly_once_test 240)
almanac_cluster_test(consistent_read_test 120)
almanac_cluster_test(announce_test 180)
almanac_cluster_test(data_nodes_test 180)
almanac_cluster_test(operate_test 240)
almanac_cluster_test(log_test 120)
almanac_cluster_test(metrics_test 120)
almanac_cluster_test(ctl_test 180)
almanac_cluster_test(ctl_changes_test 180)
almanac_cluster_test(ctl_files_test 180)
almanac_cluster_test(ctl_leader_test 240)
almanac_cluster_test(ctl_one_address_test 180)
set_tests_properties(cluster_ctl_one_address_test PROPERTIES SKIP_RETURN_CODE 77)
almanac_cluster_test(relay_test 120)
almanac_cluster_test(ctl_settings_test 120)
almanac_cluster_test(ctl_words_test 120)
almanac_cluster_test(idle_test 120)
almanac_cluster_test(show_shards_test 120)
almanac_cluster_test(upgrade_gate_test 400)
set_tests_properties(cluster_upgrade_gate_test PROPERTIES LABELS "cluster;long")
almanac_cluster_test(host_test 180)
almanac_cluster_test(network_test 180)
almanac_cluster_test(library_test 180)
almanac_cluster_test(former_members_test 180)
set_tests_properties(cluster_network_test cluster_library_test cluster_former_members_test PROPERTIES SKIP_RETURN_CODE 77)
