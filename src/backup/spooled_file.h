// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Stores a streamed file so that it can be read again: in memory while it is small, and otherwise
// in a temporary file.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "tsm/file_reader.h"
#include "tsm/stream.h"

namespace almanac::backup {

struct ShardFileOptions {
  FileSystem& files;
  /// It needs room for a shard's largest file (2 GB), and twice that if the file has tombstones.
  std::string scratch_directory;
  tsm::CheckDepth depth = tsm::CheckDepth::kChecksums;
  tsm::TimeRange keep = {};
  /// Larger files go to `scratch_directory`.
  std::uint64_t memory_bytes_max = 8 << 20;
};

/// Opens a temporary file and unlinks it at once, so that it disappears however the process ends.
/// It never fails with kNotFound, which callers would mistake for a missing archive.
[[nodiscard]] Result<std::unique_ptr<File>> OpenScratch(const ShardFileOptions& options);

/// Thread-compatible.
class SpooledFile {
 public:
  /// `options` must outlive this object.
  explicit SpooledFile(const ShardFileOptions& options) : options_(options) {}

  /// Prepares for a file of about `size` bytes. The call is optional, and the file may grow larger.
  [[nodiscard]] Status Begin(std::uint64_t size);
  [[nodiscard]] Status Append(std::string_view bytes);
  [[nodiscard]] tsm::Sink sink();

  [[nodiscard]] Result<tsm::FileReader> OpenAsTsm() const;
  [[nodiscard]] std::unique_ptr<tsm::Source> ReadFrom(std::uint64_t offset) const;
  /// Returns the offset of the index in the TSM file that occupies `size` bytes starting at
  /// `begin`. The offset is relative to `begin`.
  [[nodiscard]] Result<std::uint64_t> ReadIndexOffset(std::uint64_t begin,
                                                      std::uint64_t size) const;
  [[nodiscard]] bool is_on_disk() const { return disk_ != nullptr; }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  [[nodiscard]] Status MoveToDisk();

  const ShardFileOptions& options_;
  std::uint64_t size_ = 0;
  std::string memory_;
  std::unique_ptr<File> disk_;
};

}  // namespace almanac::backup
