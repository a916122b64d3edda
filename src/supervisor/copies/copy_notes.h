// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the leader remembers about the copies that it has read. Losing it costs time, or keeps a
// copy that could have been deleted.
//
// Layer: supervisor/copies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "supervisor/copies/incremental_scan.h"

namespace almanac::supervisor::copies {

/// A node's address and a shard.
using CopyKey = std::pair<std::string, ShardId>;

/// Forgets the copies that were used longest ago. Thread-safe.
class CopyNotes {
 public:
  [[nodiscard]] LastScan LastScanOf(const CopyKey& copy);
  /// Without the bytes that a task keeps.
  void SetLastScan(const CopyKey& copy, LastScan scan);

  /// The tombstone files that scans have seen, also those that have been compacted since.
  [[nodiscard]] std::vector<std::string> TombstonesOf(const CopyKey& copy);
  void AddTombstones(const CopyKey& copy, const std::string& file);

  void Forget(const CopyKey& copy);

 private:
  struct Note {
    LastScan scan;
    std::vector<std::string> tombstones;
    std::uint64_t used = 0;
  };

  Note& Use(const CopyKey& copy);
  void DropTombstones(Note& note);

  std::mutex mutex_;
  std::map<CopyKey, Note> notes_;
  std::uint64_t uses_ = 0;
  std::size_t tombstone_bytes_ = 0;
};

}  // namespace almanac::supervisor::copies
