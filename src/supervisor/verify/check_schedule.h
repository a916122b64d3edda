// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when the replicas of a shard are compared. A comparison flushes them, and a data node's
// DELETE can deadlock on a shard with several files. So a shard that takes writes is compared only
// on evidence of a loss, or if the operator has set verify-interval.
//
// Layer: supervisor/verify. No I/O. A pass over all groups: for worker threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/clock.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/replica_check.h"
#include "supervisor/verify/loss_watch.h"

namespace almanac::supervisor {

/// The replicated shards that can be compared now and have changed since their verdict. Leaves out
/// those on which a job works, and those with an owner on another disk. `cluster` is at least as
/// new as the report.
[[nodiscard]] std::vector<ReplicaCheck> ChangedShards(const model::Cluster& cluster,
                                                      const CensusReport& report);

struct DueChecks {
  /// The most urgent first, and of those the one that has waited longest. Those with the urgency
  /// kDigests are of unchanged shards, which the two counts leave out.
  std::vector<ReplicaCheck> checks;
  std::size_t at_rest = 0;  ///< Changed shards, due or not.
  std::size_t busy = 0;     ///< The other changed shards.
  bool needs_statistics = false;
};

/// Thread-compatible. The verifier creates a new one for each term in which it leads.
class CheckSchedule {
 public:
  /// `interval` is verify-interval, if it is set. One below an hour shortens all other times.
  explicit CheckSchedule(std::optional<Duration> interval);

  /// The time between two calls of Due().
  [[nodiscard]] Duration tick() const { return tick_; }

  /// `statistics_at` is as for LossWatch::Observe().
  [[nodiscard]] DueChecks Due(const model::Cluster& cluster, const CensusReport& report,
                              Instant statistics_at, Instant now, WallTime wall);
  /// Makes the shard due at once, provided that Due() finds it changed. The suspicion outlasts a
  /// job on the shard, and an owner's absence.
  void Suspect(ShardId shard) { watches_[shard] = {.is_suspect = true}; }
  /// Returns whether to record the verdict. Writes in flight can look like a difference, so a
  /// finding needs a second comparison. `verdict` is null if the comparison failed.
  [[nodiscard]] bool Conclude(const ReplicaCheck& check, const model::ShardVerdict* verdict,
                              Instant now);

 private:
  struct Watch {
    std::uint64_t listings = 0;
    Instant unchanged_since{};
    Instant ended{};  ///< The last comparison; before the first, when the change was seen.
    std::optional<Instant> due_since{};
    LossWatch loss{};
    bool was_compared = false;
    unsigned setbacks = 0;  ///< Failures and findings in a row. Each doubles the wait.
    bool is_suspect = false;
    bool is_unconfirmed = false;  ///< The last comparison made a finding.
    bool has_failed = false;
  };

  [[nodiscard]] bool IsAtRest(const ReplicaCheck& check, const Watch& watch, WallTime wall) const;
  [[nodiscard]] std::optional<CheckUrgency> UrgencyOf(const ReplicaCheck& check, const Watch& watch,
                                                      const model::ShardVerdict* verdict,
                                                      Instant now) const;

  std::optional<Duration> interval_;
  Duration tick_;
  std::map<ShardId, Watch> watches_;
  /// The shards whose last comparison at rest was clean, but gave no digests. Another would not.
  std::set<ShardId> without_digests_;
};

}  // namespace almanac::supervisor
