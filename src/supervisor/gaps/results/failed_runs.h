// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which continuous queries the failed runs of a node belong to. Its statistics only count them.
//
// A failure that no known query explains starts a *search*, which tries each query that was due.
// Only a failure that the search cannot explain either is a gap of all queries.
//
// Layer: supervisor/gaps/results. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "supervisor/gaps/results/result_gaps.h"

namespace almanac::supervisor::gaps {

/// Each term of leadership has its own. Thread-safe.
class FailedRuns {
 public:
  enum class Finding : std::uint8_t {
    kSound,
    kFails,     ///< When it is due.
    kUnparsed,  ///< A node counts a failure each time it looks whether the query is due.
  };

  /// The gaps for `count` failures in runs that began within `times`. It returns nothing during a
  /// search; call it again then.
  [[nodiscard]] std::optional<std::vector<model::ResultGap>> GapsFor(const ResultFacts& facts,
                                                                     Range times,
                                                                     std::uint64_t count);

  [[nodiscard]] bool is_searching() const;
  /// Whether the search must try the query.
  [[nodiscard]] bool IsSuspect(const RerunQuery& query) const;
  void EndSearch();
  void Note(const RerunQuery& query, Finding finding, UnixNanos now);

 private:
  /// The database, the name and the SELECT, so that a new text has no finding.
  using Key = std::tuple<std::string, std::string, std::string>;
  static Key KeyOf(const RerunQuery& query) {
    return {query.database, query.name, query.select.text};
  }

  struct Failing {
    Finding finding;
    Schedule schedule;
    UnixNanos until = model::kMaxTime;  ///< It has been mended, dropped or accepted by then.
    bool has_had_gap = false;
  };
  struct Search {
    Range due;
    UnixNanos deadline = 0;
    bool has_ended = false;
  };

  mutable std::mutex mutex_;
  std::map<Key, Failing> failing_;
  std::optional<Search> search_;
};

}  // namespace almanac::supervisor::gaps
