// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the statements that delete points or shards, exactly or not at all.
//
// It accepts less than a data node does, because the node misreads some conditions. It takes each
// comparison of a tag that is not `=` for `!=`, and a name in place of a value for another tag. It
// applies each comparison of the time to the whole statement, even beside an OR.
//
// Layer: influxql. Pure.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace almanac::influxql {

/// A condition on tags. A series without the tag has the empty value.
struct TagCondition {
  enum class Kind : std::uint8_t { kAll, kAny, kEquals, kMatches };

  Kind kind = Kind::kAll;
  std::vector<TagCondition> parts{};  ///< Of kAll and kAny. Without any, kAll is true.
  std::string key{};
  std::string value{};  ///< For kMatches, a regular expression.
  bool is_negated = false;
  bool is_cast = false;  ///< It has `::tag`, so a field with that name does not count.
};

struct DeleteSource {
  std::string text{};
  bool is_pattern = false;
};

struct Delete {
  /// The first three delete points.
  enum class Kind : std::uint8_t { kDelete, kSeries, kMeasurement, kDatabase, kPolicy, kShard };
  using Times = std::numeric_limits<std::int64_t>;

  Kind kind = Kind::kDelete;
  std::vector<DeleteSource> sources{};  ///< Empty for all measurements.
  TagCondition tags{};
  std::int64_t first = Times::min();
  std::int64_t last = Times::max();  ///< Inclusive.
  std::string database{};            ///< Of kDatabase and kPolicy.
  std::string policy{};
  std::uint64_t shard = 0;

  [[nodiscard]] bool deletes_points() const { return kind <= Kind::kMeasurement; }
  [[nodiscard]] bool has_time() const { return first != Times::min() || last != Times::max(); }
  /// The same statement for a node or for ParseDelete(), without parameters and `now()`.
  [[nodiscard]] std::string Text() const;
};

/// The InfluxQL text of each bound parameter that has one.
using Parameters = std::map<std::string, std::string, std::less<>>;

/// Takes one statement. The error says why it is refused, and quotes nothing of it.
[[nodiscard]] std::expected<Delete, std::string> ParseDelete(std::string_view statement,
                                                             const Parameters& parameters = {},
                                                             std::int64_t now = 0);

[[nodiscard]] std::string QuoteString(std::string_view value);
[[nodiscard]] std::string QuotePattern(std::string_view pattern);

}  // namespace almanac::influxql
