// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns a shard's tar stream, from a data node or an archive, into checked TSM files without
// tombstones.
//
// Layer: backup. A file's index comes last, so each file is held until it has been checked: in
// memory if it is small, and otherwise in a temporary file that has no name.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "tsm/file_reader.h"
#include "tsm/stream.h"
#include "tsm/tar.h"
#include "tsm/tombstones.h"

namespace almanac::backup {

struct ShardFileOptions {
  FileSystem& files;
  /// Needs room for a shard's largest file (2 GB), and twice that if the file has deletes.
  std::string scratch_directory;
  tsm::CheckDepth depth = tsm::CheckDepth::kChecksums;
  tsm::TimeRange keep = {};
  /// Larger files go to `scratch_directory`.
  std::uint64_t memory_bytes_max = 8 << 20;
};

/// The file loses its name at once, so that it disappears however the process ends.
[[nodiscard]] Result<std::unique_ptr<File>> OpenScratch(const ShardFileOptions& options);

/// Receives a file of `size` bytes, to be read from `content` during the call.
using FileVisitor =
    std::function<Status(const tsm::FileName& name, std::uint64_t size, tsm::Source& content)>;

/// "<database>/<policy>/<id>/", with which every path in a shard's tar begins.
[[nodiscard]] std::string ShardPath(std::string_view database, std::string_view policy,
                                    ShardId shard);

/// Reads one TSM file of `size` bytes from `content`, checks it, and applies `deleted` and
/// `options.keep`. Visits it unless no value is left.
[[nodiscard]] Status CleanFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                               const tsm::Tombstones& deleted, const ShardFileOptions& options,
                               const FileVisitor& visit);

/// Reads `tar` up to its end mark, and visits each TSM file that has values left, in rising order
/// of names. Other kinds of file are skipped. kCorrupt for damage, for a path outside `shard_path`
/// and for a tombstone that does not precede its file. An error of `visit` is returned unchanged.
[[nodiscard]] Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                                    const ShardFileOptions& options, const FileVisitor& visit);

}  // namespace almanac::backup
