// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Derives the conditions of data nodes and of their copies (table.h) from the census and the
// replicated state.
//
// Layer: supervisor/fitness. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/jobs/shard_jobs.h"
#include "supervisor/census/census_report.h"
#include "supervisor/fitness/table.h"

namespace almanac::supervisor::fitness {

/// The referenced objects must outlive the judge.
struct Evidence {
  const CensusReport& census;
  const model::Cluster& cluster;  ///< At least as new as the census's own metadata.
  WallTime now{};
  /// Listings and statistics from before this time count as unknown. By default, any age is
  /// accepted.
  std::optional<Instant> since{};
  NodeId restarted{};  ///< A node that is known to have restarted since the census, or 0.
};

struct JudgedCopy {
  const DataNodeReport* node = nullptr;
  Conditions conditions{};  ///< Includes those of the node.
  bool is_damaged = false;  ///< It lacks points through a lasting fault of its own.
  bool is_stuck = false;    ///< Handoff for it has stopped; see NodeActivity::stuck.

  [[nodiscard]] NodeId id() const { return node->node.id; }
  [[nodiscard]] const std::string& address() const { return node->node.tcp_address; }
};

struct JudgedShard {
  ShardId id;
  std::vector<JudgedCopy> copies{};  ///< One for each owner that the census knows.
  bool is_written = false;           ///< Some node lists a copy that has points.

  /// Null if the node has no entry in `copies`.
  [[nodiscard]] const JudgedCopy* Find(NodeId node) const;
  /// Leaves out the copies at the node's address. UpdateDataNode can give two nodes one address,
  /// and therefore the same disk.
  void RemoveCopiesOn(const model::Node& node) {
    std::erase_if(copies,
                  [&](const JudgedCopy& copy) { return copy.address() == node.tcp_address; });
  }
};

/// The copies of one node that are kJoining.
struct JoiningCopies {
  LogIndex since{};  ///< The entry that opened the oldest of their doubts.
  std::vector<ShardId> shards{};
};

/// Thread-compatible. The constructor visits every data node, so reuse one Judge for a whole
/// decision.
class Judge {
 public:
  explicit Judge(const Evidence& evidence);
  /// Uses the metadata and the time of the census itself.
  explicit Judge(const CensusReport& census)
      : Judge(Evidence{census, *census.cluster, census.taken_at_wall}) {}

  [[nodiscard]] const CensusReport& census() const { return evidence_.census; }
  [[nodiscard]] const model::Cluster& cluster() const { return evidence_.cluster; }
  [[nodiscard]] WallTime now() const { return evidence_.now; }

  /// Returns the node's conditions. A node that the census does not know yet is kUnlisted.
  [[nodiscard]] Conditions OfNode(NodeId id) const;
  /// The nodes that a job or a check must do without, by rising id.
  [[nodiscard]] std::vector<NodeId> AbsentNodes() const;
  /// Returns the conditions of each replica. `shard` may come from newer metadata than the census.
  [[nodiscard]] JudgedShard OfShard(const model::Shard& shard) const;
  /// The result has no copies if the metadata lacks the shard.
  [[nodiscard]] JudgedShard OfShard(ShardId id) const;
  /// OfShard() for a decision that may drop a copy. It also finds a conflict that only the result
  /// of a job records, for which it reads the tasks of all jobs once.
  [[nodiscard]] JudgedShard OfShardToDrop(const model::Shard& shard) const;

  /// Whether the node is known to lack no handoff, except any that silent senders hold (see
  /// DataNodeReport::backlog).
  [[nodiscard]] bool IsOwedOnlyBySilentSenders(NodeId id) const;
  /// The same for its copy of one shard. It is false if such a sender is a running owner, whose
  /// copy may be the better one.
  [[nodiscard]] bool IsOwedOnlyBySilentSenders(NodeId id, const JudgedShard& shard) const;

  /// The number of shards that the node lacks until they are refilled.
  [[nodiscard]] std::size_t CountShardsToRefill(NodeId id) const;
  /// By node. It is as new as the metadata, so a join counts at once.
  [[nodiscard]] const std::map<NodeId, JoiningCopies>& Joining() const;

 private:
  /// Returns the node's conditions that are marks in the replicated state: kMaintenance, kDraining
  /// and kFull.
  [[nodiscard]] Conditions MarksOf(NodeId id) const;
  /// Whether the report is a follower's, as just after an election, and the node's record of
  /// absence has changed since. The record then replaces what the report says that it is owed.
  [[nodiscard]] bool HasNewerAbsence(NodeId id) const;
  /// Returns the node's committed record if it counts, and otherwise one without debts. It counts
  /// if it is newer, and also until the leader has committed its own change. Otherwise the next
  /// leader could bar a node that this one has called fit.
  [[nodiscard]] const model::Absence& BindingAbsence(NodeId id) const;
  [[nodiscard]] bool IsHeldByRecord(NodeId id) const;
  [[nodiscard]] Conditions DeriveNodeConditions(const DataNodeReport& node) const;
  void AddListings(const model::Shard& shard, JudgedShard* judged) const;
  void AddDisks(JudgedShard* judged) const;
  void AddComparisons(const model::Shard& shard, JudgedShard* judged) const;
  void AddQueues(JudgedShard* judged) const;
  void AddDoubts(JudgedShard* judged) const;
  [[nodiscard]] bool IsLogLossRepaired(ShardId shard, NodeId node) const;
  /// Returns the newest job that made or found the shard's replicas equal, or null.
  [[nodiscard]] const model::ShardJob* LastRepairOf(ShardId shard) const;

  const Evidence evidence_;
  std::vector<Conditions> nodes_;  ///< In the census's order; OfNode() adds the rest.
  std::set<std::pair<NodeId, ShardId>> queued_;
  std::set<std::pair<NodeId, ShardId>> stuck_;
  std::set<std::string> claims_;
  std::set<std::pair<ShardId, NodeId>> filling_;
  // Computing these requires a pass over the tasks of all jobs, so they are computed on first
  // use.
  mutable std::optional<std::map<NodeId, std::size_t>> shards_to_refill_;
  mutable std::optional<std::map<ShardId, const model::ShardJob*>> repairs_;
  mutable std::optional<std::map<NodeId, JoiningCopies>> joining_;
  mutable std::optional<std::set<ShardId>> left_in_conflict_;
};

}  // namespace almanac::supervisor::fitness
