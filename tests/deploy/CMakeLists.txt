# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The files of deploy/. Their containers run from the image, which needs root and Podman.
if(NOT COMMAND almanac_package_test)
  return()
endif()

almanac_package_test(deploy_objects_test deploy_test.py TIER quick TIMEOUT 60 LABELS cluster ARGS Objects)
almanac_package_test(deploy_test deploy_test.py TIER release TIMEOUT 900 LABELS cluster containers ARGS Replay)
almanac_package_test(chart_rendered_test chart_test.py TIER release TIMEOUT 120 LABELS cluster ARGS Rendered)
almanac_package_test(chart_upgrade_test installed_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:2 LOCK kubernetes
                     ARGS Chart.test_install_upgrade_and_reinstall)
almanac_package_test(chart_last_released_test released_test.py TIER release TIMEOUT 1800 LABELS real-nodes containers LOCK kubernetes
                     ARGS LastReleased)
almanac_package_test(chart_too_old_test released_test.py TIER release TIMEOUT 900 LABELS real-nodes containers turn:1 LOCK kubernetes
                     ARGS TooOld)
almanac_package_test(chart_tls_test installed_test.py TIER release TIMEOUT 1200 LABELS real-nodes containers turn:2 LOCK kubernetes
                     ARGS Chart.test_tls_backup_and_restore)
almanac_package_test(chart_of_reference_test installed_test.py TIER release TIMEOUT 900 LABELS real-nodes containers turn:2 LOCK kubernetes
                     ARGS Others.test_the_references_chart)
almanac_package_test(plain_manifests_test installed_test.py TIER release TIMEOUT 1200 LABELS real-nodes containers turn:3 LOCK kubernetes
                     ARGS Others.test_the_plain_manifests)
almanac_package_test(chart_routine_test routine_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:3 LOCK kubernetes
                     ARGS Routine.test_with_helm)
almanac_package_test(chart_gateways_test routine_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:1 LOCK kubernetes
                     ARGS Routine.test_gateways_go_in_and_out)
almanac_package_test(chart_production_test defaults_test.py TIER release TIMEOUT 1200 LABELS real-nodes containers turn:2 LOCK kubernetes)
almanac_package_test(chart_losses_test routine_test.py TIER release TIMEOUT 1200 LABELS real-nodes containers turn:1 LOCK kubernetes
                     ARGS Routine.test_lost_volume_and_lost_meta_servers)
almanac_package_test(chart_repair_test routine_test.py TIER release TIMEOUT 900 LABELS real-nodes containers LOCK kubernetes
                     ARGS Routine.test_files_that_a_power_cut_has_emptied)
almanac_package_test(chart_by_hand_test routine_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:1 LOCK kubernetes
                     ARGS Routine.test_with_rendered_manifests)
almanac_package_test(compose_test compose_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:1)

almanac_test_row(balancer_test TIER release TIMEOUT 900 MAY_SKIP LABELS client turn:3
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/balancer_test.py)
set(trial_programs --bin $<TARGET_FILE_DIR:influxd-meta> --programs $<TARGET_FILE:influxd-meta> $<TARGET_FILE:influxd-ctl>
                   $<TARGET_FILE:influxd-gateway> $<TARGET_FILE:almanac-fake-data-node>)
almanac_test_row(trial_repair_test TIER slow TIMEOUT 180 LABELS cluster
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/trial_test.py -k orphaned ${trial_programs})
almanac_test_row(real_nodes_trial_delete_test TIER release TIMEOUT 180 MAY_SKIP LABELS real-nodes
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/trial_test.py -k time_range ${trial_programs})
almanac_test_row(repair_script_test TIER quick TIMEOUT 120 LABELS unit
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/repair_test.py)
almanac_test_row(index_script_test TIER quick TIMEOUT 60 LABELS unit
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/index_test.py)
