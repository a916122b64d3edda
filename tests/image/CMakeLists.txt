# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The image under Podman and the packages under systemd, in an empty Debian. Skipped without root and those programs.
if(NOT COMMAND almanac_package_test)
  return()
endif()

almanac_package_test(image_test "cluster;long" 900 image_test.py)
almanac_package_test(systemd_repair_test "real-nodes;long" 900 repair_units_test.py)
almanac_package_test(systemd_test "cluster;long" 900 systemd_test.py)
almanac_package_test(gateway_hosts_test "real-nodes;long" 1500 gateway_hosts_test.py)
almanac_package_test(refusal_cuts_test "real-nodes;long" 1500 refusal_test.py Cuts)
almanac_package_test(refusal_faults_test "real-nodes;long" 1800 refusal_test.py Faults)
almanac_package_test(production_test "real-nodes;long" 1200 production_test.py)
almanac_package_test(rebuild_test "real-nodes;long" 1500 rebuild_test.py)
almanac_package_test(ansible_test "real-nodes;long" 4800 ansible_test.py Life)
almanac_package_test(ansible_takeover_test "real-nodes;long" 2400 ansible_test.py TakeOver)
almanac_package_test(ansible_used_hosts_test "real-nodes;long" 3600 ansible_used_hosts_test.py)
almanac_package_test(first_week_test "real-nodes;long" 2400 first_week_test.py)
almanac_package_test(host_outage_test "real-nodes;long" 2400 outage_test.py)
almanac_package_test(client_only_test "client;long" 2400 client_only_test.py)

add_test(NAME collection_test COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/collection_test.py)
set_tests_properties(collection_test PROPERTIES LABELS client TIMEOUT 60)
