// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of one stream once: hashes them, and keeps what a join will need of each.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "supervisor/copies/file_streams.h"
#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

/// Errors are those of datanode::ShardStream, and kExhausted for too many tombstones.
/// Thread-compatible.
class FileWalk {
 public:
  /// `known` are the files of the last scan, and outlive the walk.
  FileWalk(const Operation& operation, const std::string& node, const KnownFiles& known)
      : operation_(operation), node_(node), known_(known) {}

  [[nodiscard]] Status Open(datanode::StreamOptions options);
  /// The next file, or null at the end.
  [[nodiscard]] Result<const datanode::ShardFile*> Next();
  /// Reads the current file. `relay`, if set, gets its bytes. With `keeps`, and as far as memory is
  /// free, the result holds a small file whole, and the index of any other.
  [[nodiscard]] Result<KnownFile> Read(bool keeps, const tsm::Sink& relay = nullptr);

  /// Tombstones that arrived without their TSM file.
  [[nodiscard]] const auto& lone_deletions() const { return lone_deletions_; }

 private:
  [[nodiscard]] Result<std::shared_ptr<TombstoneFile>> KeepDeletions(std::string file) const;
  [[nodiscard]] bool IsCostlyToReach() const;
  [[nodiscard]] bool ReserveWhole(KeptBytes& kept) const;
  /// `window` is the newest part of the file, and ends with `fresh` bytes at offset `end`.
  void KeepIndex(KeptBytes& kept, std::string_view window, std::size_t fresh, std::uint64_t end);
  /// Sets the digest and the index offset of `file`.
  [[nodiscard]] Status ReadBytes(KnownFile& file, KeptBytes* kept, const tsm::Sink& relay);

  const Operation& operation_;
  const std::string& node_;
  const KnownFiles& known_;
  std::unique_ptr<FileStream> stream_;
  datanode::ShardFile* file_ = nullptr;
  /// The time and size of each file so far.
  std::vector<std::pair<std::int64_t, std::uint64_t>> passed_;
  std::vector<std::pair<tsm::FileName, std::shared_ptr<TombstoneFile>>> lone_deletions_;
  std::vector<char> window_;
  bool seeks_index_ = false;
};

}  // namespace almanac::supervisor::copies
