// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/orders/holdings.h"

#include <algorithm>

#include "datanode/marker.h"
#include "model/copy_records.h"
#include "model/lookups.h"

namespace almanac::server {
namespace {

/// UpdateDataNode can give two nodes one address, and with it one disk.
template <typename Holds>
bool AnyOtherLiveOwner(const CensusReport& report, const model::Node& node,
                       const model::ShardOwners& owners, const Holds& holds) {
  for (const model::ShardOwner& owner : owners) {
    const DataNodeReport* other = report.Find(owner.node_id);
    if (other != nullptr && other->state != DataNodeState::kDown &&
        other->node.tcp_address != node.tcp_address && holds(owner.node_id)) {
      return true;
    }
  }
  return false;
}

bool HasNoOwnerBut(const CensusReport& report, NodeId node, const model::Shard& shard) {
  for (const model::ShardOwner& owner : shard.owners) {
    if (owner.node_id != node && report.Find(owner.node_id) != nullptr) return false;
  }
  return true;
}

void SurveyShard(const CensusReport& report, const model::Node& node, const HeldShards* listed,
                 const model::Shard& shard, Holdings* out) {
  const bool is_owner = shard.owners.Contains(node.id);
  if (is_owner) ++out->owned;
  if (listed == nullptr) {
    const auto has_points = [&](NodeId other) { return report.BytesOf(other, shard.id) > 0U; };
    if (is_owner && !AnyOtherLiveOwner(report, node, shard.owners, has_points)) {
      const bool is_shared = HasOtherLiveOwner(report, node, shard.owners);
      (is_shared ? out->doubtful : out->last_copies).push_back(shard.id);
    }
  } else if (!listed->contains(shard.id)) {
    if (is_owner || HasNoOwnerBut(report, node.id, shard)) out->unknown.push_back(shard.id);
  } else if (HasOtherLiveOwner(report, node, shard.owners)) {
    const model::CopyRecord* record = model::CopyRecordsOf(*report.cluster).Find(shard.id, node.id);
    if (!is_owner && (record == nullptr || record->origin == model::CopyOrigin::kSurplus)) {
      return out->strays.push_back(shard.id);
    }
    out->tasks.push_back(RemovalTask(node, shard.id, is_owner, *listed));
    if (!is_owner && record->origin == model::CopyOrigin::kUnfinished) {
      out->tasks.back().kind = model::TaskKind::kErase;
    }
  } else {
    out->last_copies.push_back(shard.id);
  }
}

}  // namespace

Holdings SurveyHoldings(const CensusReport& report, const model::Node& node,
                        const HeldShards* listed) {
  Holdings out;
  const auto is_orphaned = [&](const model::Shard& shard) {
    return HasNoOwnerBut(report, node.id, shard);
  };
  ForEachKeptGroup(*report.cluster, [&](const model::Database&, const model::RetentionPolicy&,
                                        const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      SurveyShard(report, node, listed, shard, &out);
    }
    if (!group.shards.empty() && std::ranges::all_of(group.shards, is_orphaned)) {
      out.in_ending_groups.push_back(group.shards.front().id);
    }
  });
  if (listed != nullptr) {
    for (const auto& [shard, held] : *listed) {
      if (datanode::IsMarker(shard) || model::FindShard(*report.cluster, shard)) continue;
      out.unknown.push_back(shard);
    }
  }
  std::ranges::sort(out.last_copies);
  std::ranges::sort(out.doubtful);
  std::ranges::sort(out.unknown);
  std::ranges::sort(out.strays);
  return out;
}

std::map<ShardId, NodeId> FindSpareCopies(const CensusReport& report, const model::Node& node) {
  std::map<ShardId, NodeId> holders;
  ForEachKeptShard(*report.cluster, [&](const model::Database&, const model::RetentionPolicy&,
                                        const model::Shard& shard) {
    if (!HasNoOwnerBut(report, node.id, shard)) return;
    std::optional<std::uint64_t> largest;
    for (const DataNodeReport& other : report.nodes) {
      if (other.state == DataNodeState::kDown || other.node.tcp_address == node.tcp_address) {
        continue;
      }
      if (const auto bytes = report.BytesOf(other.node.id, shard.id); bytes > largest) {
        largest = bytes;
        holders[shard.id] = other.node.id;
      }
    }
  });
  return holders;
}

bool HasOtherLiveOwner(const CensusReport& report, const model::Node& node,
                       const model::ShardOwners& owners) {
  return AnyOtherLiveOwner(report, node, owners, [](NodeId) { return true; });
}

model::ShardTask RemovalTask(const model::Node& node, ShardId shard, bool is_owner,
                             const HeldShards& listed) {
  const auto held = listed.find(shard);
  return {.shard = shard,
          .kind = is_owner ? model::TaskKind::kDrop : model::TaskKind::kRetire,
          .source = node.id,
          .bytes = held == listed.end() ? 0 : held->second.size_bytes};
}

}  // namespace almanac::server
