// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The SELECT of a continuous query, cut so that it can run for another range of time.
//
// Only some forms may run again: those whose row for an interval does not depend on the range of
// the run. tests/data_nodes/reboots/recompute_forms_test.py compares each with a node's own rows.
//
// Layer: influxql. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "influxql/reach.h"
#include "influxql/statements.h"

namespace almanac::influxql {

inline constexpr std::string_view kUnreadableQuery =
    "its text is not in a form that the leader can read";

/// The name of a field that a query writes.
struct WrittenField {
  std::string name;
  bool is_prefix = false;  ///< It stands for all names that begin so.

  [[nodiscard]] bool MayEqual(const WrittenField& other) const {
    return name == other.name || (is_prefix && other.name.starts_with(name)) ||
           (other.is_prefix && name.starts_with(other.name));
  }
};

struct StoredSelect {
  std::string refusal{};  ///< Why it must not run again; empty if it may.
  std::string text{};     ///< The whole statement; empty if it cannot be read.
  /// The statement before its time condition, and after it. Empty if its condition cannot be read.
  std::string head{};
  std::string tail{};
  std::string sources{};    ///< The text after FROM.
  std::int64_t offset = 0;  ///< Of its intervals, in nanoseconds.
  std::string zone{};       ///< Empty without tz().
  std::vector<WrittenField> fields{};
};

/// `query` is from ReadStoredQuery(), and `reach` from the same text.
[[nodiscard]] StoredSelect ReadStoredSelect(const Statement& query, const QueryReach& reach);

}  // namespace almanac::influxql
