// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/shard_map.h"

#include <algorithm>
#include <utility>

namespace almanac::server {
namespace {

MappedShard MapShard(const ShardMapSource& source, const model::ShardGroup& group,
                     const model::Shard& shard) {
  const auto job = source.moving.find(shard.id);
  return {&group, &shard, source.census.Classify(shard, source.replica_n),
          job == source.moving.end() ? model::JobId() : job->second};
}

void CountInCell(const MappedShard& mapped, std::uint64_t bytes, ShardMapCell& cell) {
  const ShardHealth health = mapped.standing.health;
  ++cell.shards;
  cell.bytes += bytes;
  if (health == ShardHealth::kUnderReplicated) ++cell.under_replicated;
  if (health > ShardHealth::kUnderReplicated) ++cell.unavailable;
  if (mapped.job != model::JobId()) ++cell.moving;
}

void AddToColumn(const ShardMapSource& source, const model::ShardGroup& group,
                 ShardMapColumn& column) {
  if (column.groups++ == 0) column.starts.first = group.start_time;
  column.starts.last = group.start_time;
  column.end = std::max(column.end, group.effective_end());
  for (const model::Shard& shard : group.shards) {
    const MappedShard mapped = MapShard(source, group, shard);
    if (mapped.standing.health == ShardHealth::kOwnerless) {
      CountInCell(mapped, 0, column.cells[NodeId()]);
      continue;
    }
    for (const model::ShardOwner owner : shard.owners) {
      const auto bytes = source.census.BytesOf(owner.node_id, shard.id);
      CountInCell(mapped, bytes.value_or(0), column.cells[owner.node_id]);
    }
  }
}

}  // namespace

std::vector<const model::ShardGroup*> LiveGroupsIn(const model::RetentionPolicy& policy,
                                                   StartRange range) {
  std::vector<const model::ShardGroup*> groups;
  (void)policy.shard_groups.Scan(
      [&](const model::ShardGroupSummary& part) {
        return part.live_starts.min <= range.last && part.live_starts.max >= range.first;
      },
      [&](std::size_t, const model::Ref<model::ShardGroup>& group) {
        const model::UnixNanos start = group->start_time;
        if (group->is_live() && start >= range.first && start <= range.last) {
          groups.push_back(group.get());
        }
        return false;
      });
  std::ranges::stable_sort(groups, {}, &model::ShardGroup::start_time);
  return groups;
}

std::vector<ShardMapColumn> MapShards(const ShardMapSource& source, std::size_t columns_max) {
  const std::size_t per_column = (source.groups.size() + columns_max - 1) / columns_max;
  std::vector<ShardMapColumn> columns;
  for (const model::ShardGroup* group : source.groups) {
    // Groups with one start time share a column, because a range of starts identifies the column.
    if (columns.empty() ||
        (columns.back().groups >= per_column && columns.back().starts.last != group->start_time)) {
      columns.emplace_back();
    }
    AddToColumn(source, *group, columns.back());
  }
  return columns;
}

CellListing ListCell(const ShardMapSource& source, NodeId node, std::size_t offset,
                     std::size_t limit) {
  std::vector<MappedShard> shards;
  for (const model::ShardGroup* group : source.groups) {
    for (const model::Shard& shard : group->shards) {
      if (node != NodeId() && !shard.owners.Contains(node)) continue;
      MappedShard mapped = MapShard(source, *group, shard);
      const bool is_ownerless = mapped.standing.health == ShardHealth::kOwnerless;
      if (is_ownerless == (node == NodeId())) shards.push_back(std::move(mapped));
    }
  }
  std::ranges::stable_sort(shards, std::greater(), [](const MappedShard& mapped) {
    return std::pair(mapped.standing.health, mapped.job != model::JobId());
  });
  CellListing listing{shards.size(), {}};
  for (std::size_t i = offset; i < shards.size() && listing.shards.size() < limit; ++i) {
    listing.shards.push_back(std::move(shards[i]));
  }
  return listing;
}

}  // namespace almanac::server
