// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The intervals of a continuous query, by the wall clock of its zone, and the windows of its runs.
//
// A *window* is the range of whole intervals that one run computes. With RESAMPLE FOR, several runs
// compute an interval, and its stored result is from the last one, whose window begins with it.
//
// For example, GROUP BY time(10m) RESAMPLE FOR 30m runs at 10:30 for the window from 10:00 until
// 10:30. If that run is skipped, the next ones still compute the intervals from 10:10 on.
//
// Layer: supervisor/gaps/results. Pure.
#pragma once

#include <chrono>

#include "model/queries/query_reach.h"
#include "supervisor/gaps/times.h"

namespace almanac::supervisor::gaps {

class Schedule {
 public:
  /// Without `zone`, the clock is UTC.
  explicit Schedule(const model::QueryReach& reach, UnixNanos offset = 0,
                    const std::chrono::time_zone* zone = nullptr);

  /// The bound of an interval at or before that time, and at or after it.
  [[nodiscard]] UnixNanos Floor(UnixNanos time) const;
  [[nodiscard]] UnixNanos Ceil(UnixNanos time) const;
  /// The start of the window of the first run after that time. No later run computes anything
  /// before it.
  [[nodiscard]] UnixNanos NextRunFrom(UnixNanos time) const;
  /// The last of the windows with the first start that is not before that time.
  [[nodiscard]] Range WindowFrom(UnixNanos time) const;
  /// What a recomputation that has reached the bound `time` runs next, and the bound that it
  /// reaches thereby. A window that starts before `time` is cut, so that no earlier row changes.
  struct Step {
    Range window;
    UnixNanos next = 0;
  };
  [[nodiscard]] Step StepFrom(UnixNanos time) const;
  /// The start of the first window that has the interval of that time.
  [[nodiscard]] UnixNanos FirstWindowWith(UnixNanos time) const;
  /// About how many windows start in the range.
  [[nodiscard]] std::uint64_t CountWindows(Range range) const;
  /// How many runs become due in the range.
  [[nodiscard]] std::uint64_t CountRuns(Range range) const;

 private:
  /// These two convert to and from the zone's wall clock, less the query's offset.
  [[nodiscard]] UnixNanos Local(UnixNanos time) const;
  [[nodiscard]] UnixNanos FromLocal(UnixNanos local, UnixNanos latest) const;
  /// The bound that is `count` intervals after the bound `time`.
  [[nodiscard]] UnixNanos Move(UnixNanos time, std::int64_t count) const;
  /// The window of the run that is due at `run`, in local times.
  [[nodiscard]] Range LocalWindow(UnixNanos run) const;

  UnixNanos interval_;
  UnixNanos every_;
  UnixNanos span_;
  UnixNanos offset_;
  const std::chrono::time_zone* zone_;
};

}  // namespace almanac::supervisor::gaps
