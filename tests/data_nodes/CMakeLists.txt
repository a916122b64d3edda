# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Scenarios with data nodes. Each is written once and runs against the fake and against real nodes.
if(NOT TARGET influxd-meta OR NOT TARGET influxd-ctl OR NOT TARGET almanac-fake-data-node)
  return()
endif()

# almanac_data_node_test(NAME TIMEOUT [LABEL...]) registers NAME.py twice: fake_nodes_NAME with the label `cluster`,
# and real_nodes_NAME with the label `real-nodes`, which is skipped without ALMANAC_DATA_NODE. Both get the given labels.
function(almanac_data_node_test name timeout)
  foreach(kind fake real)
    add_test(NAME ${kind}_nodes_${name}
             COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --nodes ${kind}
                     --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta>
                     $<TARGET_FILE:influxd-ctl> $<TARGET_FILE:almanac-fake-data-node>)
    set_tests_properties(${kind}_nodes_${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
  endforeach()
  set_property(TEST fake_nodes_${name} PROPERTY LABELS cluster ${ARGN})
  set_property(TEST real_nodes_${name} PROPERTY LABELS real-nodes ${ARGN})
endfunction()

almanac_data_node_test(join_test 180)
almanac_data_node_test(write_query_test 240)
almanac_data_node_test(failover_test 240)
almanac_data_node_test(restart_test 240)
almanac_data_node_test(meta_client_test 240)
almanac_data_node_test(secure_test 120)
almanac_data_node_test(backup_test 240)
almanac_data_node_test(backup_single_node_test 120)
almanac_data_node_test(backup_load_test 900 long)
almanac_data_node_test(shard_copies_test 180 long)
almanac_data_node_test(node_faults_test 180)
almanac_data_node_test(merge_test 400 long)
almanac_data_node_test(replica_health_test 180)
almanac_data_node_test(access_test 240 long)
almanac_data_node_test(any_bytes_test 120)
almanac_data_node_test(secret_change_test 600 long)
almanac_data_node_test(stale_restore_test 120)
almanac_data_node_test(events_test 120)
almanac_data_node_test(events_api_test 240 long)
almanac_data_node_test(mistakes_test 180)
almanac_data_node_test(confirm_loss_test 120)
almanac_data_node_test(first_server_test 240)
almanac_data_node_test(moves_test 240)
almanac_data_node_test(many_moves_test 1500 long)
almanac_data_node_test(no_loss_test 600 long)
almanac_data_node_test(outage_test 400 long)
almanac_data_node_test(sick_machine_test 900 long)
almanac_data_node_test(rollout_test 240)
almanac_data_node_test(job_routes_test 120)
almanac_data_node_test(rebalance_test 900 long)
almanac_data_node_test(stalled_jobs_test 600 long)
