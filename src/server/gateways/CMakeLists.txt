# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_gateways SOURCES down_members.cc read_verdicts.cc verdict_desk.cc DEPS almanac_server_fitness almanac_store)
