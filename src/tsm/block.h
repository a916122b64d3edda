// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// TSM blocks: the times and values of one field of one series, in every encoding of InfluxDB 1.x.
//
// Layer: tsm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac::tsm {

/// The values in a block that a node writes.
inline constexpr std::size_t kBlockValuesUsual = 1000;
/// Bounds decoding, because a few bytes of run-length encoding can claim any number of values.
inline constexpr std::size_t kBlockValuesMax = 1 << 20;
/// For a block, and for its strings once decompressed: 1,000 strings of 256 KiB.
inline constexpr std::size_t kBlockBytesMax = 256 << 20;
/// A TSM key is the series key, this separator and the field name.
inline constexpr std::string_view kFieldSeparator = "#!~#";

/// The numbers are those of the file format.
enum class ValueType : std::uint8_t {
  kFloat = 0,
  kInteger = 1,
  kBoolean = 2,
  kString = 3,
  kUnsigned = 4,
};

/// Nanoseconds since 1970, both ends included. The default is all of time.
struct TimeRange {
  std::int64_t first = std::numeric_limits<std::int64_t>::min();
  std::int64_t last = std::numeric_limits<std::int64_t>::max();

  [[nodiscard]] bool Contains(std::int64_t time) const { return first <= time && time <= last; }
  [[nodiscard]] bool Contains(TimeRange other) const {
    return first <= other.first && other.last <= last;
  }
  [[nodiscard]] bool Overlaps(TimeRange other) const {
    return first <= other.last && other.first <= last;
  }
  friend auto operator<=>(const TimeRange&, const TimeRange&) = default;
};

/// Values of one type. Reuse a column for many blocks: it keeps its memory.
struct Column {
  ValueType type = ValueType::kFloat;
  std::vector<std::int64_t> times;
  /// One for each time: the bits of a double, an int64 or a uint64, or 0 or 1. For strings it is
  /// a place in `text`, so use string_at and AddString.
  std::vector<std::uint64_t> values;
  std::string text;

  [[nodiscard]] std::size_t size() const { return times.size(); }
  [[nodiscard]] bool empty() const { return times.empty(); }
  [[nodiscard]] std::string_view string_at(std::size_t i) const {
    return std::string_view(text).substr(values[i] >> 32, values[i] & 0xffffffff);
  }
  void Reset(ValueType new_type);
  void Add(std::int64_t time, std::uint64_t bits);
  /// `text` must stay under 4 GiB.
  void AddString(std::int64_t time, std::string_view value);
  /// Removes the values in `ranges`, which are sorted and disjoint, as Tombstones::Of gives them.
  void Remove(std::span<const TimeRange> ranges);
  /// Removes the values outside `range`.
  void Keep(TimeRange range);
};

/// CRC-32 (IEEE), which precedes each block in a file.
[[nodiscard]] std::uint32_t Crc32(std::string_view bytes);

/// Replaces `*out` with the values of `block`, given without its CRC. There is at least one value.
[[nodiscard]] Status DecodeBlock(std::string_view block, Column* out);

/// Appends the values [begin, end) of `column`, at least one, to `*out` as a block without its CRC.
/// A float must not have the bits 0x7ff8000000000001, the NaN that ends a block.
void EncodeBlock(const Column& column, std::size_t begin, std::size_t end, std::string* out);

}  // namespace almanac::tsm
