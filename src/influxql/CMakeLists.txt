# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(influxql SOURCES deletes.cc reach.cc redaction.cc statements.cc stored_select.cc tokens.cc DEPS almanac_base)
