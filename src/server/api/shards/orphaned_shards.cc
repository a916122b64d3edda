// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/orphaned_shards.h"

#include "base/text/quantities.h"

namespace almanac::server {
namespace {

template <typename Visit>
void VisitLiveShards(const model::Cluster& cluster, const Visit& visit) {
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      for (std::size_t i = 0; i < policy.shard_groups.size(); ++i) {
        const model::ShardGroup& group = *policy.shard_groups.at(i);
        if (!group.is_live()) continue;
        for (const model::Shard& shard : group.shards) visit(shard);
      }
    });
  });
}

}  // namespace

OrphanedShards::OrphanedShards(const model::Cluster& before, NodeId leaving) {
  VisitLiveShards(before, [&](const model::Shard& shard) {
    for (const model::ShardOwner& owner : shard.owners) {
      if (owner.node_id != leaving) return;
    }
    const bool is_new = was_ownerless_.emplace(shard.id, shard.owners.empty()).second;
    if (is_new && shard.owners.empty()) ++ownerless_;
  });
}

std::string OrphanedShards::Describe(const model::Cluster& after, bool is_forced) const {
  if (was_ownerless_.empty()) return "";
  std::map<ShardId, bool> dropped = was_ownerless_;
  VisitLiveShards(after, [&](const model::Shard& shard) { dropped.erase(shard.id); });
  std::size_t ownerless = 0;
  for (const auto& entry : dropped) ownerless += entry.second ? 1U : 0U;
  std::string text;
  if (!dropped.empty()) {
    text = "dropped " + FormatCount(dropped.size(), "shard") + " from the metadata (" +
           std::to_string(dropped.size() - ownerless) + " owned only by this node, " +
           std::to_string(ownerless) + " already ownerless)";
  }
  if (const std::size_t kept = was_ownerless_.size() - dropped.size(); is_forced && kept > 0) {
    text += (text.empty() ? "gave " : "; gave ") + FormatCount(kept, "shard") +
            " without another owner to other nodes, where points are missing unless the node "
            "already held a copy";
  }
  return text;
}

}  // namespace almanac::server
