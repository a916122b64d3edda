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
    if (node != NodeId() && std::ranges::count(nodes, node) == 0) nodes.push_back(node);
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
    if (disk.changed_in > as_of &&
        std::ranges::count(InvolvedNodes(cluster, task), disk.node) > 0) {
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
    if (std::ranges::count(absent, node) > 0) continue;
    if (!disks.IsDisplaced(shard, node)) {
      sorted.sound.push_back(node);
    } else {
      (disks.Find(node)->may_hold_deleted_points() ? sorted.old : sorted.emptied).push_back(node);
    }
  }
  return sorted;
}

}  // namespace almanac::model
