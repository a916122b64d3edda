// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/target_nodes.h"

#include <algorithm>

#include "backup/plan.h"
#include "datanode/fan_out.h"
#include "datanode/upload.h"

namespace almanac::backup {

const datanode::HeldShard* TargetNode::Find(ShardId shard) const {
  if (!shards) return nullptr;
  const auto found = shards->find(shard);
  if (found == shards->end() || !found->second.error.empty()) return nullptr;
  return found->second.size_bytes > kEmptyCopyBytesMax ? &found->second : nullptr;
}

TargetNodes ListTargetNodes(const datanode::Client& client, const std::vector<model::Node>& asked) {
  TargetNodes nodes;
  for (const model::Node& node : asked) nodes[node.id].address = node.tcp_address;
  datanode::CallInParallel(asked.size(), datanode::kCallsAtOnce, [&](std::size_t i) {
    nodes.at(asked[i].id).shards = client.ListShards(asked[i].tcp_address, datanode::kSilenceMax);
  });
  return nodes;
}

void CreateUpcomingShards(const datanode::Client& client, const model::PublicState& state,
                          const TargetNodes& nodes) {
  const auto create = [&](const datanode::ShardPath& path, const model::ShardOwners& owners) {
    // Only if no owner has the shard: beside a copy with points, an empty one would count as a
    // replica.
    std::vector<const TargetNode*> lacking;
    for (const model::ShardOwner owner : owners) {
      const auto node = nodes.find(owner.node_id);
      if (node == nodes.end() || !node->second.shards || node->second.shards->contains(path.id)) {
        return;
      }
      lacking.push_back(&node->second);
    }
    for (const TargetNode* node : lacking)
      static_cast<void>(client.CreateShard(node->address, path));
  };
  const model::UnixNanos now = client.clock().WallNow().unix_nanos;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (!group->is_live() || group->effective_end() <= now) return;
        for (const model::Shard& shard : group->shards) {
          create({database.name, policy.name, shard.id}, shard.owners);
        }
      });
    });
  });
}

Result<bool> ReopenIfLoaded(const datanode::Client& client, const TargetNode& node, ShardId shard,
                            std::uint64_t tsm_bytes) {
  const datanode::HeldShard* held = node.Find(shard);
  if (held == nullptr || !datanode::IsExactSize(held->size_bytes, tsm_bytes)) return false;
  // The number of series is unknown. This guess gives the node a second for each 10 MB.
  constexpr std::uint64_t kBytesPerSeries = 10'000;
  const Status reopened =
      datanode::ReopenShard(client, node.address, shard, tsm_bytes / kBytesPerSeries);
  if (reopened || reopened.error().code != ErrorCode::kTimeout) return reopened.has_value();
  return std::unexpected(HungNode(node.address, reopened.error()));
}

Error HungNode(const std::string& address, const Error& timeout) {
  return {ErrorCode::kUnknownOutcome, "data node " + address + " has probably hung (" +
                                          timeout.message + "); check its log, and restart it"};
}

}  // namespace almanac::backup
