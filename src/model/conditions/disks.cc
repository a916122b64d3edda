// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/disks.h"

#include <algorithm>
#include <array>

#include "model/cluster.h"

namespace almanac::model {

const DisplacedCopy* NodeDisk::Find(ShardId shard) const {
  const auto found = std::ranges::lower_bound(displaced, shard, {}, &DisplacedCopy::shard);
  return found != displaced.end() && found->shard == shard ? &*found : nullptr;
}

const NodeDisk* Disks::Find(NodeId node) const {
  const auto found = std::ranges::lower_bound(nodes, node, {}, &NodeDisk::node);
  return found != nodes.end() && found->node == node ? &*found : nullptr;
}

bool Disks::IsDisplaced(ShardId shard, NodeId node) const {
  const NodeDisk* disk = Find(node);
  return disk != nullptr && disk->Find(shard) != nullptr;
}

Digest StateDigest(const Disks& disks) {
  DigestBuilder builder;
  for (const NodeDisk& disk : disks.nodes) {
    builder.Add(disk.node.value()).Add(disk.epoch).Add(static_cast<std::uint64_t>(disk.kind));
    builder.Add(static_cast<std::uint64_t>(disk.log_lost_at)).Add(disk.log_lost_shard.value());
    builder.Add(disk.displaced.size());
    for (const DisplacedCopy& copy : disk.displaced)
      builder.Add(copy.shard.value()).Add(copy.epoch);
    if (disk.changed_in != LogIndex()) {
      builder.Add("changed").Add(disk.changed_in.value()).Add(disk.log_lost_in.value());
    }
    if (disk.started == 0) continue;
    builder.Add(static_cast<std::uint64_t>(disk.started)).Add(disk.flushed.size());
    for (const ShardId shard : disk.flushed) builder.Add(shard.value());
    builder.Add(disk.unloaded.size());
    for (const ShardId shard : disk.unloaded) builder.Add(shard.value());
  }
  return builder.Finish();
}

const Disks& DisksOf(const PrivateState& state) {
  static const Disks none;
  return state.disks ? *state.disks : none;
}

const Disks& DisksOf(const Cluster& cluster) { return DisksOf(cluster.private_state()); }

std::string_view Name(DiskKind kind) {
  constexpr std::array<std::string_view, 6> kNames{"unknown", "same", "lost-log",
                                                   "new",     "old",  "foreign"};
  const auto number = static_cast<std::size_t>(kind);
  return kNames[number < kNames.size() ? number : 0];
}

}  // namespace almanac::model
