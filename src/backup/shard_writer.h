// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes the archive of one shard. If a field has several types, the values of each extra type are
// set aside in a separate archive.
//
// Layer: backup. A file has a temporary name until it is complete.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backup/archive.h"
#include "backup/manifest.h"
#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::backup {

inline constexpr std::string_view kPendingEnding = ".pending";

/// Thread-compatible. Its destructor deletes the unfinished files.
class ShardWriter {
 public:
  /// The files' names begin with `stamp`. `blank` is the template for their manifest entries, with
  /// the shard and the time filled in.
  ShardWriter(FileSystem& files, std::string directory, std::string stamp, ArchiveEntry blank);
  ~ShardWriter();
  ShardWriter(const ShardWriter&) = delete;
  ShardWriter& operator=(const ShardWriter&) = delete;

  /// Adds a TSM file to the main archive. If `set_aside` is set, the file has only values of that
  /// type, and goes into that type's archive instead.
  [[nodiscard]] Status Add(std::optional<tsm::ValueType> set_aside, const tsm::FileName& name,
                           std::uint64_t size, tsm::Source& content);
  /// Syncs and renames the files. The directory is not synced.
  [[nodiscard]] Result<ArchiveEntry> Finish();

 private:
  struct Part;
  [[nodiscard]] Result<Part*> Open(std::optional<tsm::ValueType> type);

  FileSystem& files_;
  const std::string directory_;
  const std::string stamp_;
  const ArchiveEntry blank_;
  std::map<std::optional<tsm::ValueType>, std::unique_ptr<Part>> parts_;
};

}  // namespace almanac::backup
