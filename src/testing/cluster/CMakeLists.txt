# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Real processes, and a bad network between them and their clients.
if(ALMANAC_TESTS)
  almanac_library(test_cluster
    SOURCES fault_proxy.cc free_port.cc meta_server_process.cc process.cc
    DEPS almanac_kit_sockets almanac_base almanac_http almanac_http_client almanac_testing
    PRIVATE_DEPS Boost::json GTest::gtest)
  almanac_test(free_port_test PROGRAM foundation_tests
    SOURCES free_port_test.cc DEPS almanac_test_cluster)
endif()
