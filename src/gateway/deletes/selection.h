// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which series a delete names, as a node's index would.
//
// Layer: gateway. Pure.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "influxql/deletes.h"

namespace re2 {
class RE2;
}

namespace almanac::gateway {

/// Thread-compatible.
class Selection {
 public:
  /// `statement` must outlive it.
  explicit Selection(const influxql::Delete& statement);

  /// False if one of its regular expressions does not compile.
  [[nodiscard]] bool is_valid() const { return is_valid_; }
  /// `series` is escaped, as in a TSM key.
  [[nodiscard]] bool Selects(std::string_view series) const;
  /// Whether it selects neither this TSM key nor any greater one.
  [[nodiscard]] bool IsBefore(std::string_view key) const { return !end_.empty() && key > end_; }

 private:
  using Tags = std::map<std::string, std::string>;

  void Compile(const std::string& pattern);
  void CompileAll(const influxql::TagCondition& condition);
  [[nodiscard]] bool Matches(const std::string& pattern, const std::string& text) const;
  [[nodiscard]] bool Holds(const influxql::TagCondition& condition, const Tags& tags) const;

  const influxql::Delete& statement_;
  std::map<std::string, std::shared_ptr<const re2::RE2>> patterns_;
  std::string end_;
  bool is_valid_ = true;
};

/// The keys and values of an escaped series.
[[nodiscard]] std::map<std::string, std::string> TagsOfSeries(std::string_view series);

}  // namespace almanac::gateway
