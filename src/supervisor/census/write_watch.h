// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds a data node that fails to store writes. Its HTTP counters include the clients' own errors,
// such as bad lines, type conflicts and limits, so only lower layers' counters are evidence.
//
// Layer: supervisor/census. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "model/cluster.h"
#include "supervisor/census/activity.h"

namespace almanac::supervisor {

/// Returns the increase of a counter. A counter that has fallen is taken to have restarted from 0.
[[nodiscard]] inline std::uint64_t CounterRise(std::uint64_t before, std::uint64_t now) {
  return now >= before ? now - before : now;
}

/// Tracks the writes of one data node until it restarts. Thread-compatible.
class WriteWatch {
 public:
  /// `before` was taken `span` earlier; for a first response it is empty, and `span` is zero.
  /// Returns the number of failed writes between the two. Writes to shards that `cluster` has
  /// dropped do not count.
  std::uint64_t Observe(const model::Cluster& cluster, const datanode::NodeStatistics& before,
                        const datanode::NodeStatistics& statistics, Duration span, Instant now);

  [[nodiscard]] std::optional<WriteFault> fault() const;
  [[nodiscard]] bool is_suspect() const { return is_suspect_; }

 private:
  /// Failures of one cause, in one shard or in the whole node (shard 0).
  struct Streak {
    std::uint64_t failures = 0;
    Duration span{};  ///< From the response before the first failure to `failed_at`.
    Instant failed_at{};
    bool is_confirmed = false;
  };
  struct Signs {
    std::uint64_t failures = 0;
    bool has_succeeded = false;
    /// If false, it takes a second observation to rule out a write in flight or a client's error.
    bool is_certain = false;
    /// Most writes seem to have failed, so a fault may have begun after the few that succeeded.
    bool has_mostly_failed = false;
  };
  using StreakKey = std::pair<WriteFailure, ShardId>;

  std::map<StreakKey, Streak> streaks_;
  bool is_suspect_ = false;
  bool had_mostly_failed_ = false;

  [[nodiscard]] static std::map<StreakKey, Signs> Compare(
      const model::Cluster& cluster, const datanode::NodeStatistics& before,
      const datanode::NodeStatistics& statistics);
};

}  // namespace almanac::supervisor
