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
almanac_package_test(chart_upgrade_test "real-nodes;long" 1200 chart_test.py Installed.test_install_upgrade_and_reinstall)
almanac_package_test(chart_tls_test "real-nodes;long" 900 chart_test.py Installed.test_tls_backup_and_restore)
almanac_package_test(chart_of_reference_test "real-nodes;long" 900 chart_test.py Installed.test_the_references_chart)
almanac_package_test(compose_test "real-nodes;long" 900 compose_test.py)
