// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Line protocol for the fake data node: splits lines into points, and points into values.
//
// Layer: testing. Pure functions. Written independently of datanode::PointEncoder.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "tsm/block.h"
#include "wire/point_codec.h"

namespace almanac::testing {

using wire::data_node::Point;

/// Times are multiplied by `unit`; a line without a time gets `now`. kInvalid for a malformed line.
[[nodiscard]] Result<std::vector<Point>> ParsePoints(std::string_view lines, std::int64_t unit,
                                                     std::int64_t now);

struct StoredValue {
  tsm::ValueType type = tsm::ValueType::kFloat;
  std::uint64_t number = 0;  ///< As in tsm::Column.
  std::string text;
  friend bool operator==(const StoredValue&, const StoredValue&) = default;
};
/// With their TSM keys.
using StoredValues = std::vector<std::pair<std::string, StoredValue>>;

/// One entry for each field; none if a field is malformed. The series key is taken verbatim.
[[nodiscard]] StoredValues StoredValuesOf(const Point& point);

/// The names in a series key, without escapes.
struct Series {
  std::string measurement;
  std::map<std::string, std::string> tags;
};
[[nodiscard]] Series ParseSeries(std::string_view key);
/// The series key and the field of a TSM key, whose field must not contain the separator.
[[nodiscard]] std::pair<std::string, std::string> SplitKey(std::string_view key);

/// The position of the point's shard among the `shard_count` shards of a group, as real nodes
/// compute it.
[[nodiscard]] std::size_t ShardPosition(const Point& point, std::size_t shard_count);

}  // namespace almanac::testing
