// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes the archive of one shard. If a field has several types, the values of each extra type are
// set aside in a separate archive.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/archive.h"
#include "backup/manifest.h"
#include "backup/store/store.h"
#include "base/error.h"

namespace almanac::backup {

/// Thread-compatible. Its destructor deletes the unfinished files.
class ShardWriter {
 public:
  /// The files' names begin with `stem`. `entry_template` is the template for their manifest
  /// entries, with the shard and the time filled in.
  ShardWriter(Store& store, std::string stem, ArchiveEntry entry_template);
  ~ShardWriter();
  ShardWriter(const ShardWriter&) = delete;
  ShardWriter& operator=(const ShardWriter&) = delete;

  /// Gives the store an estimate of the archive's size. Call it before Add().
  void Expect(std::uint64_t bytes) { expected_bytes_ = bytes; }
  /// Adds a TSM file to the main archive. If `set_aside` is set, the file has only values of that
  /// type, and goes into that type's archive instead.
  [[nodiscard]] Status Add(std::optional<tsm::ValueType> set_aside, const tsm::FileName& name,
                           std::uint64_t size, tsm::Source& content);
  /// Commits the files, and returns the manifest entry of the main archive. The caller must sync
  /// the store.
  [[nodiscard]] Result<ArchiveEntry> Finish();

 private:
  struct Part;
  [[nodiscard]] Result<Part*> Open(std::optional<tsm::ValueType> type);

  Store& store_;
  const std::string stem_;
  const ArchiveEntry entry_template_;
  std::optional<std::uint64_t> expected_bytes_;
  std::map<std::optional<tsm::ValueType>, std::unique_ptr<Part>> parts_;
};

}  // namespace almanac::backup
