// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Points of the fake data node. A shard file and a write between fakes both hold line protocol.
//
// Layer: testing. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac::testing {

struct Point {
  std::string series;  ///< Measurement and tags, as written.
  std::string fields;
  std::int64_t time = 0;  ///< Unix nanoseconds.
};

/// Times are multiplied by `unit`; a line without a time gets `now`. kInvalid for a malformed line.
[[nodiscard]] Result<std::vector<Point>> ParsePoints(std::string_view lines, std::int64_t unit,
                                                     std::int64_t now);
/// One line, without the line break.
[[nodiscard]] std::string FormatPoint(const Point& point);

/// The position of the point's shard among the `shard_count` shards of a group, as real nodes
/// compute it.
[[nodiscard]] std::size_t ShardPosition(const Point& point, std::size_t shard_count);

/// The content of a shard after `lines` are written to it. A point replaces an earlier one with the
/// same series and time. Lines that are not points are dropped.
[[nodiscard]] std::string MergePoints(std::string_view shard,
                                      const std::vector<std::string>& lines);

/// The number of points in a shard that belong to `measurement` and have `field`.
[[nodiscard]] std::uint64_t CountPoints(std::string_view shard, std::string_view measurement,
                                        std::string_view field);

}  // namespace almanac::testing
