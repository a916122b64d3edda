# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The files of deploy/. Their containers run from the image, which needs root and Podman.
if(NOT COMMAND almanac_package_test)
  return()
endif()

almanac_package_test(deploy_objects_test cluster 60 deploy_test.py Objects)
almanac_package_test(deploy_test "cluster;long" 900 deploy_test.py Replay)
almanac_package_test(chart_rendered_test "cluster;long" 120 chart_test.py Rendered)
almanac_package_test(chart_upgrade_test "real-nodes;long" 1500 installed_test.py Chart.test_install_upgrade_and_reinstall)
almanac_package_test(chart_released_test "real-nodes;long" 1200 installed_test.py Released)
almanac_package_test(chart_last_released_test "real-nodes;long" 1200 installed_test.py LastReleased)
almanac_package_test(chart_tls_test "real-nodes;long" 1200 installed_test.py Chart.test_tls_backup_and_restore)
almanac_package_test(chart_of_reference_test "real-nodes;long" 900 installed_test.py Others.test_the_references_chart)
almanac_package_test(plain_manifests_test "real-nodes;long" 1200 installed_test.py Others.test_the_plain_manifests)
almanac_package_test(chart_routine_test "real-nodes;long" 2400 routine_test.py Routine.test_with_helm)
almanac_package_test(chart_gateways_test "real-nodes;long" 1500 routine_test.py Routine.test_gateways_go_in_and_out)
almanac_package_test(chart_losses_test "real-nodes;long" 1200 routine_test.py Routine.test_lost_volume_and_lost_meta_servers)
almanac_package_test(chart_repair_test "real-nodes;long" 900 routine_test.py Routine.test_files_that_a_power_cut_has_emptied)
almanac_package_test(chart_by_hand_test "real-nodes;long" 1500 routine_test.py Routine.test_with_rendered_manifests)
almanac_package_test(compose_test "real-nodes;long" 900 compose_test.py)

add_test(NAME repair_script_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/repair_test.py)
set_tests_properties(repair_script_test PROPERTIES LABELS unit TIMEOUT 120)
