# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_copies
  SOURCES cells.cc comparison.cc copy_notes.cc copy_reader.cc file_copies.cc file_walk.cc memory_budget.cc
          shared_listings.cc value_batch.cc value_writer.cc
  DEPS almanac_datanode)
almanac_test(file_copies_test SOURCES file_copies_test.cc DEPS almanac_server_copies almanac_testing)
