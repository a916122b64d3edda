// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks what the jobs of a ShardWorld do against the points that the simulated disks really hold.
//
// Layer: testing/sim.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "testing/sim/shard_world.h"

namespace almanac::testing::sim {

/// The kinds of violation that a run has shown, each with its first instance.
using Violations = std::map<std::string, std::string>;

class JobChecker {
 public:
  /// What clients have done to a shard.
  struct History {
    PointSet settled{};  ///< Every owner had them before the first fault; none was dropped.
    PointSet dropped{};
    std::map<std::uint64_t, std::uint64_t> values{};
    /// The drops and the values that every copy had before the first fault. A point leaves them
    /// when the operator consents to a merge of its old state.
    PointSet settled_drops{};
    std::map<std::uint64_t, std::uint64_t> settled_values{};
    /// The operator was told of a loss, or has removed the node with the points.
    bool is_loss_known = false;
    bool was_given_up = false;
  };

  /// Observes the world for as long as this object lives.
  explicit JobChecker(ShardWorld& world);
  ~JobChecker();
  JobChecker(const JobChecker&) = delete;
  JobChecker& operator=(const JobChecker&) = delete;

  /// A client's drop. As on real nodes, it reaches every copy on a running node, owned or not.
  void Drop(ShardId shard, const PointSet& points);
  /// A client's write of a higher value. It reaches the owners that run.
  void Overwrite(ShardId shard, std::uint64_t point);
  /// Call it before the first fault. No query may miss the drops and overwrites up to now.
  void SettleChanges();

  /// The operator has ordered this job after seeing the disks of `planned`.
  void Consent(model::JobId job, const model::Cluster& planned);
  /// Whether no owner of some shard has kept its disk, and the leader has not recorded that loss.
  [[nodiscard]] bool AwaitsRecordOfLoss() const;
  /// No copy that the leader lets queries read has a revived point or a stale value.
  void CheckValues();
  /// CheckValues(); every job has ended; and each owner without a mark has the settled points.
  void CheckEnd();
  /// Adds a shard group, which must not split a database that is whole.
  void CheckHomes(const std::string& database, model::UnixNanos time);

  std::map<ShardId, History> shards;
  Violations violations;
  std::function<void(const model::Cluster&, const model::Command&)> on_entry;

 private:
  void OnEntry(const model::Cluster& before, const model::Command& command);
  void OnTransfer(ShardId shard, NodeId source, const SimCopy& copy, const PointSet& points);
  void OnRemove(ShardId shard, NodeId node);
  void CheckDisowning(const model::Cluster& before, const model::Command& command, ShardId shard,
                      NodeId node);
  void CheckLifting(const model::Cluster& before, const model::Command& command, ShardId shard,
                    NodeId node);
  [[nodiscard]] bool HasConsent(const model::Cluster& cluster, ShardId shard, NodeId node) const;
  [[nodiscard]] bool IsOld(ShardId shard, NodeId node) const;
  /// A limit in docs/known_limits.md: all points of the shard were dropped, and no running owner
  /// has a copy on its recorded disk. The leader then accepts an old disk, and reports no loss.
  [[nodiscard]] bool IsEmptiedWithoutSoundCopy(const model::Cluster& cluster, ShardId shard) const;
  /// Whether the node has a disk that the leader has not recorded.
  [[nodiscard]] bool IsUnrecorded(NodeId node) const;
  /// Whether it has started so recently that no call of the leader need have noticed it.
  [[nodiscard]] bool HasJustStarted(NodeId node) const;
  /// The settled points that `node` holds, and none of `others`.
  [[nodiscard]] PointSet OnlyOn(ShardId shard, NodeId node,
                                const std::vector<NodeId>& others) const;
  void Report(const model::Cluster& cluster, ShardId shard, NodeId node, const std::string& what);

  ShardWorld& world_;
  std::map<model::JobId, model::Disks> consents_;
  std::map<NodeId, std::uint64_t> first_epochs_;  ///< Of each node's present disk.
};

}  // namespace almanac::testing::sim
