# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_deletes SOURCES delete_driver.cc plan.cc sessions.cc settling.cc statements.cc
  DEPS almanac_supervisor_gaps almanac_influxql)
