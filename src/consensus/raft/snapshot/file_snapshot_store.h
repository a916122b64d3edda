// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots in files, one each: temporary name, sync, rename, directory sync.
//
// Layer: consensus/raft/snapshot. docs/internals/storage_format.md describes the files.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/error.h"
#include "base/os/file_system.h"
#include "consensus/raft/snapshot_store.h"

namespace almanac::consensus::raft {

/// Thread-safe. Writers and readers may outlive it, but not the file system.
class FileSnapshotStore final : public SnapshotStore {
 public:
  /// Finds the newest snapshot in `directory` and reads all of it once: one that is damaged is
  /// refused here, kCorrupt with file, offset and what to do. An older one is not taken instead:
  /// the log is cut behind the newest, so that what lies between would be lost without a word.
  /// Removes temporaries. Borrows `files`.
  [[nodiscard]] static Result<std::unique_ptr<FileSnapshotStore>> Load(FileSystem& files,
                                                                       std::string directory);

  [[nodiscard]] std::optional<SnapshotMeta> newest() const override;
  [[nodiscard]] std::uint64_t newest_bytes() const override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> Create(const SnapshotMeta& meta) override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotReader>> Open(LogIndex index, Term term) override;
  void Prune(std::size_t keep) override;

 private:
  struct Shared;
  class Writer;

  explicit FileSnapshotStore(std::shared_ptr<Shared> shared);

  std::shared_ptr<Shared> shared_;
};

}  // namespace almanac::consensus::raft
