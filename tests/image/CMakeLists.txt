# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The image under Podman and the packages under systemd, in an empty Debian. Skipped without root and those programs.
if(NOT COMMAND almanac_package_test)
  return()
endif()

almanac_package_test(image_test image_test.py TIER release TIMEOUT 900 LABELS cluster containers)
almanac_package_test(move_test move_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:3)
almanac_package_test(systemd_repair_test repair_units_test.py TIER release TIMEOUT 900 LABELS real-nodes containers)
almanac_package_test(systemd_test systemd_test.py TIER release TIMEOUT 900 LABELS cluster containers)
almanac_package_test(gateway_hosts_test gateway_hosts_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:2)
almanac_package_test(refusal_cuts_test refusal_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:1 ARGS Cuts)
almanac_package_test(refusal_faults_test refusal_test.py TIER release TIMEOUT 1800 LABELS real-nodes containers turn:2 ARGS Faults)
almanac_package_test(production_test production_test.py TIER release TIMEOUT 1200 LABELS real-nodes containers)
almanac_package_test(rebuild_test rebuild_test.py TIER release TIMEOUT 1500 LABELS real-nodes containers turn:2)
almanac_package_test(ansible_test ansible_test.py TIER release TIMEOUT 4800 LABELS real-nodes containers turn:1 ARGS Life)
almanac_package_test(ansible_defaults_test ansible_defaults_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:3)
almanac_package_test(ansible_upgrade_test ansible_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers ARGS Upgrade)
almanac_package_test(ansible_gateways_test ansible_test.py TIER all TIMEOUT 2400 LABELS real-nodes containers ARGS Gateways)
almanac_package_test(ansible_takeover_test ansible_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:2 ARGS TakeOver)
almanac_package_test(ansible_used_hosts_test ansible_used_hosts_test.py TIER release TIMEOUT 3600 LABELS real-nodes containers turn:2)
almanac_package_test(first_week_test first_week_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:2)
almanac_package_test(host_outage_test outage_test.py TIER release TIMEOUT 2400 LABELS real-nodes containers turn:3)
almanac_package_test(outages_behind_pings_test ../../bench/outages_bench.py TIER all TIMEOUT 2400 LABELS real-nodes containers
                     ARGS BehindPings)
almanac_package_test(one_address_test one_address_test.py TIER release TIMEOUT 3600 LABELS real-nodes containers turn:3)
almanac_package_test(floating_test floating_test.py TIER release TIMEOUT 1500 LABELS client containers turn:3)
almanac_package_test(client_only_test client_only_test.py TIER release TIMEOUT 2400 LABELS client turn:3 ARGS -k gcc -k fetch)
almanac_package_test(client_only_clang_test client_only_test.py TIER all TIMEOUT 2400 LABELS client ARGS -k clang)

almanac_test_row(collection_test TIER quick TIMEOUT 60 LABELS client
  COMMAND ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/collection_test.py)

almanac_package_test(source_image_test source_image_test.py TIER release TIMEOUT 3600 LABELS cluster)
set(toolchain_test ${ALMANAC_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/toolchain_test.py)
almanac_test_row(toolchain_advice_test TIER quick TIMEOUT 60 LABELS tidy COMMAND ${toolchain_test} Advice)
almanac_test_row(toolchain_install_test TIER release TIMEOUT 900 MAY_SKIP LABELS tidy turn:3 COMMAND ${toolchain_test} Install)
