// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Encodes values from TSM files as the points of WriteShard.
//
// Layer: datanode. Pure functions. A node crashes on a point that it cannot parse, so everything
// that is encoded is checked.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "tsm/block.h"
#include "wire/point_codec.h"

namespace almanac::datanode {

/// A TSM key as a node splits it: at the first separator.
struct KeyParts {
  std::string_view series;  ///< Escaped.
  std::string_view field;   ///< Not escaped; empty if the key has no separator.

  [[nodiscard]] static KeyParts Of(std::string_view key);
  /// Without escapes.
  [[nodiscard]] std::string Measurement() const;
  /// The name by which queries read the series. It differs from the above for `\=` and `\"`.
  [[nodiscard]] std::string QueriedMeasurement() const;
  /// The keys and values, with their escapes.
  [[nodiscard]] std::vector<std::pair<std::string_view, std::string_view>> Tags() const;
};

/// For the name of a measurement or a tag. It removes the backslash before each of `specials`.
[[nodiscard]] std::string UnescapeName(std::string_view escaped,
                                       std::string_view specials = ", =\"");

/// Whether it is a measurement followed by `,key=value` pairs. A node does not check that.
[[nodiscard]] bool IsSeriesKey(std::string_view series);

/// Whether the separator occurs twice, so that the key may have been written with another split.
[[nodiscard]] bool IsAmbiguousKey(std::string_view key);

/// The key for a message: quoted, shortened, and without control characters.
[[nodiscard]] std::string DescribeKey(std::string_view key);

/// A point whose only field is named `time`. A node adds its series to the shard's index, and then
/// drops the point with a partial write. kInvalid if `series` is malformed.
[[nodiscard]] Result<std::string> EncodeIndexPoint(std::string_view series);

/// Encodes the values of one key. Errors are kInvalid. Thread-compatible.
class PointEncoder {
 public:
  /// Fails if a node would not store the points under the same key.
  [[nodiscard]] static Result<PointEncoder> For(std::string_view key, tsm::ValueType type);

  /// `text` is the value of a string, and `bits` that of any other type, as in tsm::Column.
  [[nodiscard]] Result<std::string> Encode(std::int64_t time, std::uint64_t bits,
                                           std::string_view text);

 private:
  PointEncoder() = default;

  std::string key_;
  tsm::ValueType type_ = tsm::ValueType::kFloat;
  wire::data_node::Point point_;
  std::size_t value_start_ = 0;  ///< In point_.fields.
};

}  // namespace almanac::datanode
