# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_test(absences_test OPTIMIZED SOURCES absences_test.cc LABELS sim
  DEPS almanac_gateway almanac_http_json almanac_server_gateways almanac_sim_http almanac_testing)
