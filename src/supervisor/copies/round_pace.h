// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether clients outrun a round (decision 0060). The size of a round's backlog cannot show
// that, because a single backfill also makes it large. So this counts the values that reach the
// source during the round, and compares them with those that the round writes in the same time.
//
// Layer: supervisor/copies.
#pragma once

#include <cstdint>
#include <optional>

#include "supervisor/copies/file_streams.h"

namespace almanac::supervisor::copies {

/// Thread-compatible.
class RoundPace {
 public:
  /// Such a round is never outrun.
  RoundPace() = default;
  /// For a round that begins `now`, and whose values have taken `arrival_time` to arrive.
  RoundPace(Instant now, Duration arrival_time);

  /// Call it after each recheck, with the source's files and all that the round has `written`. It
  /// reads only files that are in memory.
  void NoteRecheck(FileStreams& streams, const KnownFiles& files, std::uint64_t written,
                   Instant now);
  [[nodiscard]] bool is_outrun() const;

 private:
  struct Window {
    Instant began;
    std::uint64_t arrived = 0;
    std::uint64_t written = 0;
  };

  Instant counts_from_ = Instant::max();
  std::optional<Window> window_;
  std::uint64_t generation_ = 0;  ///< The source's newest, at the last recheck.
  std::uint64_t written_ = 0;     ///< At the last recheck.
  int lost_windows_ = 0;          ///< How many in a row have not reduced the backlog enough.
};

}  // namespace almanac::supervisor::copies
