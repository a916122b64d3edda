// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tracks the copies that may lack writes for which no handoff is queued: the condition
// `writes-missed`. ShardLedger replicates these marks, and the next leader adopts them from there.
//
// Layer: server/census. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "model/conditions/observations.h"
#include "model/jobs/shard_task.h"
#include "server/census/census_report.h"

namespace almanac::server {

/// Shards whose replicas may differ, until a repair or a comparison that began later has ended with
/// equal replicas.
class SuspectShards {
 public:
  void Add(ShardId shard, WallTime now) { shards_[shard] = {now}; }
  void Remove(ShardId shard) { shards_.erase(shard); }
  [[nodiscard]] bool Contains(ShardId shard) const { return shards_.contains(shard); }
  /// Removes the shards that are no longer suspect. Returns the others, each with the time up to
  /// which its verdicts are outdated.
  [[nodiscard]] std::map<ShardId, WallTime> Update(const model::Cluster& cluster);

 private:
  struct Suspicion {
    WallTime since;
    // The newest job and the shard's verdict at the first Update(). Neither ends the suspicion,
    // whatever time an earlier leader's clock has given them.
    std::optional<model::JobId> last_job{};
    std::int64_t last_compared_at = 0;
  };

  std::map<ShardId, Suspicion> shards_;
};

/// The shards of `owner` that have probably taken writes lately: a node lists them as hot.
[[nodiscard]] std::set<ShardId> HotShardsOf(const CensusReport& report, NodeId owner);

/// Thread-compatible.
class MissedWrites {
 public:
  [[nodiscard]] SuspectShards& Of(NodeId node) { return nodes_[node].marked; }
  /// Finds the writes that `sender` has neither delivered nor queued, because its hinted handoff is
  /// disabled. `before` is its previous activity, or null.
  void ObserveSender(const CensusReport& report, NodeId sender, const NodeActivity* before,
                     const NodeActivity& now, bool has_restarted);
  /// Sets each node's `missed_writes` and `recovered_writes`. Its `activity` must be set.
  void Fill(CensusReport* report);

 private:
  /// A time in which the node may have missed any write.
  struct Gap {
    WallTime from;
    Instant until;
  };
  struct MarkedNode {
    SuspectShards marked;
    std::set<ShardId> recorded;  ///< The marks in the replicated state.
    std::shared_ptr<const ShardListing> listing;
    /// The last listing before the node's return, until its statistics have been read since.
    std::shared_ptr<const ShardListing> before_return;
    std::optional<Instant> returned_at;
    std::optional<Gap> gap;  ///< Kept until the other nodes have been listed after it.
  };

  void AdoptRecorded(const CensusReport& report);
  void MarkWritesInGap(const CensusReport& report, NodeId node);
  void MarkVanishedCopies(const CensusReport& report, const DataNodeReport& node);

  std::map<NodeId, MarkedNode> nodes_;
  std::shared_ptr<const model::Observations> adopted_;
  Instant leads_since_{};
};

}  // namespace almanac::server
