// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/evidence.h"

#include <algorithm>

#include "model/lookups.h"

namespace almanac::model {

LogIndex DisksAsOf(const Cluster& cluster) {
  LogIndex newest;
  for (const NodeDisk& disk : DisksOf(cluster).nodes) newest = std::max(newest, disk.changed_in);
  return newest;
}

std::vector<NodeId> InvolvedNodes(const Cluster& cluster, const ShardTask& task) {
  std::vector<NodeId> nodes;
  const auto add = [&nodes](NodeId node) {
    if (node != NodeId() && !std::ranges::contains(nodes, node)) nodes.push_back(node);
  };
  add(task.source);
  add(task.destination);
  if (const ShardView shard = FindShard(cluster, task.shard)) {
    for (const ShardOwner& owner : *shard.owners) add(owner.node_id);
  }
  return nodes;
}

NodeId FindChangedDisk(const Cluster& cluster, const ShardTask& task, LogIndex as_of) {
  for (const NodeDisk& disk : DisksOf(cluster).nodes) {
    if (disk.changed_in > as_of && std::ranges::contains(InvolvedNodes(cluster, task), disk.node)) {
      return disk.node;
    }
  }
  return {};
}

OwnerDisks DisksOfOwners(const Disks& disks, ShardId shard, const ShardOwners& owners,
                         const std::vector<NodeId>& absent) {
  OwnerDisks sorted;
  for (const ShardOwner& owner : owners) {
    const NodeId node = owner.node_id;
    if (std::ranges::contains(absent, node)) continue;
    if (!disks.IsDisplaced(shard, node)) {
      sorted.sound.push_back(node);
    } else {
      (disks.Find(node)->may_hold_deleted_points() ? sorted.old : sorted.emptied).push_back(node);
    }
  }
  return sorted;
}

Disowning JudgeDisowning(const Disks& disks, ShardId shard, const ShardOwners& owners,
                         std::vector<NodeId> absent, NodeId leaving, bool is_merged) {
  if (!owners.Contains(leaving) || disks.IsDisplaced(shard, leaving)) return {};
  std::erase(absent, leaving);
  const OwnerDisks present = DisksOfOwners(disks, shard, owners, absent);
  Disowning result{.is_sound = true};
  // The merge completes an emptied copy, but removes no deleted point from an old one.
  if (is_merged) result.filled = present.emptied;
  result.loses_last_sound_copy =
      present.sound.size() == 1 && present.has_displaced() && result.filled.empty();
  return result;
}

// A drop skips kRetire if its source is absent, and has then merged nothing.
bool DisownsMergedCopy(const ShardTask& task, const AdvanceTask& step) {
  return task.kind == TaskKind::kDrop && step.to == TaskStep::kRetire && step.owners &&
         step.owners->remove == task.source;
}

}  // namespace almanac::model
