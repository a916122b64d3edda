// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tombstone files: the keys and times that were deleted from one TSM file.
//
// Layer: tsm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "tsm/block.h"

namespace almanac::tsm {

/// The memory for one parsed file: about a million keys. A compaction removes the file.
inline constexpr std::size_t kTombstoneBytesMax = 256 << 20;

class Tombstones {
 public:
  /// For each TSM key, ranges that are sorted and neither overlap nor touch.
  using Ranges = std::map<std::string, std::vector<TimeRange>, std::less<>>;

  /// Reads versions 1 to 4; kExhausted if the result would need more than `bytes_max` of memory.
  [[nodiscard]] static Result<Tombstones> Parse(std::string_view file,
                                                std::size_t bytes_max = kTombstoneBytesMax);
  /// A file of version 4.
  [[nodiscard]] std::string Encode() const;

  /// Ignores a range whose first time is after its last.
  void Add(std::string_view key, TimeRange range);
  void Add(const Tombstones& other);

  [[nodiscard]] std::span<const TimeRange> Of(std::string_view key) const;
  [[nodiscard]] bool Covers(std::string_view key, std::int64_t time) const;
  [[nodiscard]] bool Covers(std::string_view key, TimeRange range) const;
  [[nodiscard]] bool Overlaps(std::string_view key, TimeRange range) const;
  [[nodiscard]] bool empty() const { return ranges_.empty(); }
  [[nodiscard]] const Ranges& ranges() const { return ranges_; }

  friend bool operator==(const Tombstones&, const Tombstones&) = default;

 private:
  Ranges ranges_;
};

}  // namespace almanac::tsm
