// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Narrows a comparison to the cells in which two copies can differ. A cell is one bucket of keys in
// one slice of the group's time.
//
// Layer: server/shards. No I/O.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "server/shards/copies/file_walk.h"
#include "server/shards/copies/operation.h"
#include "tsm/block.h"

namespace almanac::server::copies {

/// Cells are numbered so that those of one bucket are adjacent.
class CellGrid {
 public:
  static constexpr std::size_t kBuckets = 128;
  static constexpr std::size_t kSlices = 1024;
  static constexpr std::size_t kCells = kBuckets * kSlices;

  explicit CellGrid(const ShardIdentity& shard);

  /// A time outside the group counts as its first or last.
  [[nodiscard]] std::size_t CellOf(std::uint64_t key_hash, std::int64_t time) const;

 private:
  std::int64_t start_;
  int shift_ = 0;  ///< A slice lasts 2^shift_ ns.
};

/// The values that one batch compares: those in some cells, and of them one part in `parts`.
struct Selection {
  std::vector<bool> cells{};  ///< Empty: all.
  std::uint64_t part = 0;
  std::uint64_t parts = 1;  ///< A power of two.

  [[nodiscard]] bool MayOverlap(const CellGrid& grid, std::uint64_t key_hash,
                                tsm::TimeRange times) const;
  [[nodiscard]] bool Contains(const CellGrid& grid, std::uint64_t key_hash,
                              std::int64_t time) const;
};

[[nodiscard]] std::uint64_t HashOfKey(const tsm::Block& block);

/// For each cell and copy, the sum of a hash of each key, type, time and value. Equal sums mean
/// equal values, however they are spread over blocks and files.
class CellSums {
 public:
  explicit CellSums(const CellGrid& grid) : grid_(grid), cells_(CellGrid::kCells) {}

  void Clear(Side side);
  [[nodiscard]] Status Add(Side side, const VisitedBlock& visited);

  /// The next cells in which the destination may lack a value of the source, as many as fit a batch
  /// of `bytes`, but at least one. Without `cells` once there are no more. With `minds_order`, it
  /// includes those where both copies may hold two values for one time, in different orders.
  [[nodiscard]] Selection TakeSuspects(std::size_t bytes, bool minds_order);

 private:
  struct Cell {
    std::array<std::uint64_t, 2> sums{};
    std::uint32_t source_bytes = 0;  ///< In a batch; it stops at the maximum.
    std::uint16_t last_file = 0;
    std::array<bool, 2> has_several_files{};
  };

  const CellGrid& grid_;
  std::vector<Cell> cells_;
  std::size_t next_ = 0;
};

}  // namespace almanac::server::copies
