// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The values of one shard of the fake data node, and the answers that it gives from them.
//
// Layer: testing. No effects.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "testing/data_node/points.h"
#include "wire/data_node_codec.h"

namespace almanac::testing {

/// Thread-compatible.
class ShardContents {
 public:
  using Columns = std::map<wire::data_node::Column, std::map<std::int64_t, FieldValue>>;

  /// Replaces values of the same column and time. kRejected, without a change, if a field has
  /// another type in this shard.
  [[nodiscard]] Status Add(const Point& point);

  [[nodiscard]] const Columns& columns() const { return columns_; }
  [[nodiscard]] std::set<std::string> Measurements() const;
  /// As in TagKeysAnswer.
  [[nodiscard]] std::string TagKeysJson() const;
  /// The value stream with its trailer. As on a real node, the pseudo tags hide the tags `_field`
  /// and `_measurement`.
  [[nodiscard]] std::string EncodeStream(wire::data_node::TimeSpan span,
                                         std::size_t frame_values = 1000) const;

 private:
  Columns columns_;
  /// By measurement and field.
  std::map<std::pair<std::string, std::string>, wire::data_node::ValueType> types_;
};

// The records of a value stream.
[[nodiscard]] std::string ColumnRecord(const wire::data_node::Column& column);
/// Ignores the chunk's column.
[[nodiscard]] std::string ValuesRecord(const wire::data_node::ValueChunk& chunk);
[[nodiscard]] std::string TrailerRecord();

}  // namespace almanac::testing
