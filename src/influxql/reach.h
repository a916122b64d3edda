// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which points a continuous query reads: its *reach*. A data node stores the statement in a normal
// form, without comments, and with one unit in each duration.
//
// Layer: influxql. Pure. Log entries of feature level 9 depend on these results, so a change of
// them needs a new level. That is why this reader has its own tokens, and guesses where tokens.h
// would not.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace almanac::influxql {

/// The durations are nanoseconds, and 0 if the statement lacks them.
struct QueryReach {
  /// Pairs of database and retention policy. An empty policy is the default one.
  std::set<std::pair<std::string, std::string>> sources{};
  std::pair<std::string, std::string> target{};  ///< As a source; empty without INTO.
  std::int64_t interval = 0;  ///< Of GROUP BY time(). No node runs a query that has none.
  std::int64_t resample_every = 0;
  std::int64_t resample_for = 0;
  /// How far before its own interval a result can read, as that of moving_average() does.
  std::int64_t look_back = 0;
  bool is_shifted = false;  ///< An offset or a time zone moves the bounds of the intervals.

  /// The start of the oldest interval that a node computes, if its previous run was at `last_run`.
  /// For a shifted query, the result can be too early. Needs an `interval`.
  [[nodiscard]] std::int64_t FirstResultAfter(std::int64_t last_run) const;
  /// Whether a node's first run since its start computes results. Otherwise it only notes the time.
  [[nodiscard]] bool computes_at_first_run() const {
    return resample_for > interval || (resample_every != 0 && resample_every != interval);
  }
};

/// Reads a duration such as 90m or 1h30m. Returns 0 for any other text.
[[nodiscard]] std::int64_t ParseQueryDuration(std::string_view text);

/// Reads a CREATE CONTINUOUS QUERY statement of `database`. It accepts any text.
[[nodiscard]] QueryReach ParseQueryReach(std::string_view database, std::string_view statement);

}  // namespace almanac::influxql
