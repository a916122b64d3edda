# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_tie_breaker SOURCES tie_breakers.cc DEPS almanac_server_health)
