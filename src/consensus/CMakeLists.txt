# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(consensus
  SOURCES configuration_codec.cc membership_change.cc state_files.cc types.cc
  DEPS almanac_base)
add_subdirectory(raft)
