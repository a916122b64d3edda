// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which continuous queries the failed runs of a node belong to. Its statistics only count them.
//
// A failure that no known query explains is a gap of all queries. Its recomputation shows which
// queries fail, and their later failures are gaps of their own.
//
// Layer: supervisor/gaps/results. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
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

  /// The gaps for `count` failures in runs that began within `times`.
  [[nodiscard]] std::vector<model::ResultGap> GapsFor(const ResultFacts& facts, Range times,
                                                      std::uint64_t count);

  /// Whether the query may be the cause of a failure, and has yet to be examined.
  [[nodiscard]] bool IsSuspect(const RerunQuery& query) const;
  void Note(const RerunQuery& query, Finding finding);

 private:
  /// The database, the name and the SELECT, so that a new text has no finding.
  using Key = std::tuple<std::string, std::string, std::string>;
  static Key KeyOf(const RerunQuery& query) {
    return {query.database, query.name, query.select.text};
  }

  mutable std::mutex mutex_;
  std::map<Key, Finding> findings_;
  bool has_unexplained_ = false;
};

}  // namespace almanac::supervisor::gaps
