# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(influxql SOURCES reach.cc redaction.cc statements.cc tokens.cc DEPS almanac_base)
