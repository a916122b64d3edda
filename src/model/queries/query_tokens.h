// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Splits a stored continuous query as the data node's scanner would, or refuses to.
//
// Layer: model. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/ascii.h"

namespace almanac::model {

struct ScannedToken {
  std::string_view text;  ///< Points into the statement, and includes any quotes.
  std::size_t depth = 0;  ///< The parentheses around it. A parenthesis is outside its own pair.

  [[nodiscard]] bool Is(std::string_view word) const { return EqualsIgnoreCase(text, word); }
};

struct QueryMeasurement {
  std::string database;
  std::string policy;  ///< Empty for the default one.
  std::string name;    ///< Empty for a regular expression, and for :MEASUREMENT.
};

struct ScannedQuery {
  std::vector<ScannedToken> tokens;       ///< Without those of `sources` and `target`.
  std::vector<QueryMeasurement> sources;  ///< Also those of subqueries.
  std::optional<QueryMeasurement> target;
};

/// Reads a CREATE CONTINUOUS QUERY statement of `database`. Nothing if the text is not in the form
/// that data nodes store, for example if it has a comment, a parameter or a second statement.
[[nodiscard]] std::optional<ScannedQuery> ScanQuery(std::string_view database,
                                                    std::string_view statement);

}  // namespace almanac::model
