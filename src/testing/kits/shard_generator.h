// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes the files of a shard as a data node would have left them, much faster than a node does.
// Copies that are generated from the same ShardContent hold the same values, however their
// ShardLayout divides them into files.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <vector>

#include "base/error.h"
#include "tsm/stream.h"
#include "tsm/tar.h"

namespace almanac::testing {

/// Each series of the measurement `cpu` has one field of each of the five types.
inline constexpr std::uint64_t kGeneratedFields = 5;

struct ShardContent {
  std::uint64_t series = 100;
  std::uint64_t times = 1000;  ///< The number of timestamps in each series.
  std::int64_t start = 0;
  std::int64_t interval = 1;
};

struct ShardLayout {
  struct Generation {
    std::uint64_t weight = 1;    ///< Its relative share of the timestamps.
    std::uint64_t sequence = 1;  ///< The compaction level.
  };
  std::vector<Generation> generations{{}};
  /// This many of every 1,000 timestamps are missing from all series, at scattered positions, as if
  /// their writes were lost.
  std::uint64_t missing_per_mille = 0;
  /// If set, each generation also holds old values that the next generation overwrites.
  bool has_overwrites = false;
  /// If set, each file also holds extra values, and has a tombstone file that deletes them.
  bool has_tombstones = false;
  /// A generation continues in a new file after this many values, even in the middle of a key.
  std::uint64_t file_values_max = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t block_values = 1000;
};

/// Returns seven generations at the compaction levels 4 to 1, which a node does not compact
/// further. Each `variant` puts the boundaries between the generations at different times.
[[nodiscard]] ShardLayout WeeklyLayout(std::uint64_t variant);

/// Writes each file to the sink that `create` returns for its name, and returns the number of
/// values that a query would show. Tombstones need an interval of at least 2.
[[nodiscard]] Result<std::uint64_t> GenerateShard(
    const ShardContent& content, const ShardLayout& layout,
    const std::function<tsm::Sink(const tsm::FileName&)>& create);

}  // namespace almanac::testing
