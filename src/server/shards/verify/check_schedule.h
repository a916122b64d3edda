// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when the replicas of a shard are compared. A comparison flushes them, and a data node's
// DELETE can deadlock on a shard with several files. So without cause, the schedule waits for the
// node's own flush, or for verify-interval.
//
// Layer: server/shards. No I/O. A pass over all groups: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "server/census/census_report.h"
#include "server/shards/verify/replica_check.h"

namespace almanac::server {

/// The replicated shards that can be compared now and have changed since their verdict. Leaves out
/// those on which a job works. `cluster` is at least as new as the report.
[[nodiscard]] std::vector<ReplicaCheck> ChangedShards(const model::Cluster& cluster,
                                                      const CensusReport& report, WallTime now);

/// Whether the sizes alone show that this copy lacks most values. Healthy copies differ by their
/// logs and by compaction.
[[nodiscard]] bool IsHollow(const ReplicaCheck& check, const CheckedOwner& owner);

/// Thread-compatible. Its memory belongs to one term.
class CheckSchedule {
 public:
  /// `interval` is verify-interval; all other times scale with it.
  explicit CheckSchedule(Duration interval);

  /// The time between two calls of Due().
  [[nodiscard]] Duration tick() const { return tick_; }

  /// Those of `changed` to compare now, the most suspicious first.
  [[nodiscard]] std::vector<ReplicaCheck> Due(std::vector<ReplicaCheck> changed,
                                              const model::Cluster& cluster,
                                              const CensusReport& report, Instant now);
  /// Makes the shard due at once, if the next call of Due() has it.
  void Suspect(ShardId shard) { watches_[shard] = {.is_suspect = true}; }
  /// Whether handoff holds a due comparison back: it does unless an owner without a queue is far
  /// too small. The comparison becomes urgent, because the queue may be dropped. `verdict` may be
  /// null.
  [[nodiscard]] bool Postpones(const ReplicaCheck& check, const model::ShardVerdict* verdict);
  /// Returns whether to record the verdict. Writes in flight can look like a difference, so a
  /// finding needs a second comparison. `verdict` is null if the comparison failed.
  [[nodiscard]] bool Conclude(const ReplicaCheck& check, const model::ShardVerdict* verdict,
                              Instant began, Instant now);

 private:
  struct Watch {
    std::uint64_t listings = 0;
    Instant unchanged_since{};
    Instant listed_at{};
    Instant began{};  ///< The last comparison; before the first, when the change was seen.
    Instant ended{};
    bool was_compared = false;
    bool is_cold = false;   ///< Its owners list it as flushed and compacted.
    unsigned setbacks = 0;  ///< Failures and findings in a row. Each doubles the wait.
    /// Since the last comparison: the least difference of sizes, and the least largest size.
    std::uint64_t least_gap = 0;
    std::uint64_t least_size = 0;
    unsigned skewed_listings = 0;  ///< In a row.
    bool is_suspect = false;
    bool is_unconfirmed = false;  ///< The last comparison made a finding.
    bool has_failed = false;
  };

  static void Observe(const ReplicaCheck& check, const CensusReport& report, Watch* watch);
  [[nodiscard]] std::optional<CheckUrgency> UrgencyOf(const Watch& watch,
                                                      const model::ShardVerdict* verdict,
                                                      Instant now) const;

  Duration interval_;
  Duration tick_;
  std::map<ShardId, Watch> watches_;
};

}  // namespace almanac::server
