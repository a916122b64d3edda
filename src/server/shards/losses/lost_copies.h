// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The copies that their owners were seen to hold, and have lost.
//
// Layer: server/shards. No clock, no I/O.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <utility>

#include "model/shard_commands.h"
#include "server/census/census_report.h"

namespace almanac::server {

/// When each node was last known to have stopped. A listing from then on is of its new process.
using Restarts = std::map<NodeId, Instant>;

/// The inputs of one decision. `cluster` may be newer than `census`.
struct LossFacts {
  const model::Cluster& cluster;
  const CensusReport& census;
  const Restarts& restarts;
  Instant now;
  WallTime wall_now;
};

/// A copy is suspected if its node no longer lists it. A write soon creates an empty one again, so
/// it is also suspected if it has shrunk during a restart, or if the restart took most others.
/// Thread-compatible.
class LostCopies {
 public:
  struct Suspect {
    Instant noticed_at;
    WallTime noticed_wall;
    bool is_after_restart = false;
    bool has_only_shrunk = false;  ///< A flush or a compaction may explain it.
  };
  using Suspects = std::map<std::pair<ShardId, NodeId>, Suspect>;

  /// A suspicion ends with the ownership, with a refill task, or when the copy proves complete.
  void Observe(const LossFacts& facts);
  [[nodiscard]] const Suspects& suspects() const { return suspects_; }
  /// By node: how many of its shards lack points that another running owner has.
  [[nodiscard]] std::map<NodeId, std::size_t> CountLacking(const LossFacts& facts) const;
  /// Ends the suspicions about the copies that `job` refills.
  void Settle(const model::StartJob& job);

 private:
  void Compare(const LossFacts& facts, const DataNodeReport& node, const ShardListing& before);

  std::map<NodeId, std::shared_ptr<const ShardListing>> listings_;
  Suspects suspects_;
};

/// Whether `node` is an owner of a live shard outside `_internal`.
[[nodiscard]] bool OwnsKeptShard(const model::Cluster& cluster, ShardId shard, NodeId node);

}  // namespace almanac::server
