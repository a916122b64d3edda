// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A persistent table of shards by their ids, which are handed out one after the other.
//
// Layer: model.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "model/containers/persistent_map.h"
#include "model/index/shard_page.h"

namespace almanac::model {

/// A value like PersistentSequence: copies are snapshots. Any ids do; one without neighbours takes
/// some hundred bytes, one among others about six. Thread-compatible; copies share freely.
class ShardTable {
 public:
  ShardTable() = default;
  /// From entries whose ids rise strictly.
  [[nodiscard]] static ShardTable FromSorted(std::span<const ShardEntry> entries);

  [[nodiscard]] std::size_t size() const { return size_; }
  /// Valid as long as this version of the table.
  [[nodiscard]] ShardEntry Find(std::uint64_t id) const;
  /// All by rising id; valid likewise.
  [[nodiscard]] std::vector<ShardEntry> List() const;

  /// Changes whose ids rise strictly. One that is false takes its id out.
  void Apply(std::span<const ShardEntry> changes);

 private:
  /// With small leaves: a change copies one, and the copy of a page writes to its values' count.
  using Pages = PersistentMap<std::uint64_t, ShardPage, NoSummary<ShardPage>, NumberLess, 8>;

  /// Null: there is none.
  [[nodiscard]] const ShardPage* PageOf(std::uint64_t number) const;
  void SetPage(std::uint64_t number, ShardPage page);

  Pages older_;
  /// The page of the highest ids that there have been stands beside the others: it is the one that
  /// grows.
  ShardPage newest_;
  std::uint64_t newest_number_ = 0;
  std::size_t size_ = 0;
};

}  // namespace almanac::model
