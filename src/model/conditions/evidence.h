// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Evidence is what the leader has read from data nodes. It holds only for the disks that it was
// read from. A command names those disks by a log index, `disks_as_of`: they are the disks that the
// nodes had at that entry. Apply() rejects the command if one of them has changed since. A lost log
// is a change; a renewed marker is not.
//
// Below the feature level kEvidence, no change has an index, so all evidence counts as current.
//
// Layer: model. Pure.
#pragma once

#include <vector>

#include "model/conditions/disks.h"
#include "model/shard_owners.h"

namespace almanac::model {

/// The value of `disks_as_of` for evidence that is read after this version of the cluster.
[[nodiscard]] LogIndex DisksAsOf(const Cluster& cluster);

/// The nodes whose disks a task depends on: its source, its destination and the shard's owners.
[[nodiscard]] std::vector<NodeId> InvolvedNodes(const Cluster& cluster, const ShardTask& task);

/// Returns one of the InvolvedNodes() whose disk has changed after `as_of`, or 0.
[[nodiscard]] NodeId FindChangedDisk(const Cluster& cluster, const ShardTask& task, LogIndex as_of);

/// Whether the disk lost its log after the reading of some evidence began. Its `time`, in Unix
/// nanoseconds, decides only for a loss that was recorded without an index.
[[nodiscard]] inline bool IsLogLostAfter(const NodeDisk& disk, LogIndex as_of, std::int64_t time) {
  return disk.log_lost_in != LogIndex() ? disk.log_lost_in > as_of : disk.log_lost_at > time;
}

/// The owners of a shard, by the disks that their copies are on.
struct OwnerDisks {
  std::vector<NodeId> sound{};    ///< Not displaced.
  std::vector<NodeId> emptied{};  ///< Displaced by a new disk.
  std::vector<NodeId> old{};      ///< Displaced by a disk that may hold deleted points.

  [[nodiscard]] bool has_displaced() const { return !emptied.empty() || !old.empty(); }
  [[nodiscard]] bool are_all_displaced() const { return sound.empty() && has_displaced(); }
};

/// Leaves out the owners in `absent`.
[[nodiscard]] OwnerDisks DisksOfOwners(const Disks& disks, ShardId shard, const ShardOwners& owners,
                                       const std::vector<NodeId>& absent = {});

/// What it would mean for a shard if one of its owners left.
struct Disowning {
  bool is_sound = false;  ///< The node is an owner, and its copy is not displaced.
  /// Only displaced copies would remain, so the node must stay an owner.
  bool loses_last_sound_copy = false;
  std::vector<NodeId> filled{};  ///< The emptied owners that a merge of the copy has completed.
};

/// Apply() enforces this result, and the leader asks for it before it proposes a step. The owners
/// in `absent` cannot stand in for `leaving`. `is_merged`: the copy was merged into the others.
[[nodiscard]] Disowning JudgeDisowning(const Disks& disks, ShardId shard, const ShardOwners& owners,
                                       std::vector<NodeId> absent, NodeId leaving, bool is_merged);

/// Whether `step` disowns a copy that the task has merged into the other owners.
[[nodiscard]] bool DisownsMergedCopy(const ShardTask& task, const AdvanceTask& step);

}  // namespace almanac::model
