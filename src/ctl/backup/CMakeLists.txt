# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The files of a backup. The code that talks to a cluster is part of almanac_ctl.
almanac_library(backup_files
  SOURCES archive.cc directory.cc manifest.cc repository.cc sha256.cc shard_files.cc verify.cc
  DEPS almanac_base almanac_tsm
  PRIVATE_DEPS Boost::json OpenSSL::Crypto PkgConfig::deflate ZLIB::ZLIB)
almanac_test(backup_files_test SOURCES archive_test.cc manifest_test.cc repository_test.cc
             DEPS almanac_backup_files almanac_testing PkgConfig::deflate)
