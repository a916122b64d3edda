# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(tsm
  SOURCES block.cc block_decoder.cc block_finder.cc copy_digest.cc excerpt.cc file_reader.cc file_writer.cc index_reader.cc packed_index.cc
          stream.cc tar.cc tombstones.cc
  DEPS almanac_base
  PRIVATE_DEPS PkgConfig::deflate PkgConfig::snappy PkgConfig::xxhash ZLIB::ZLIB)
almanac_test(tsm_test PROGRAM foundation_tests
  SOURCES block_test.cc file_test.cc tar_test.cc tombstones_test.cc DEPS almanac_tsm almanac_testing)
