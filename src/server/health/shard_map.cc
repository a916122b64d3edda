// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/shard_map.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "model/conditions/observations.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server {
namespace {

MappedShard MapShard(const ShardMapSource& source, const model::ShardGroup& group,
                     const model::Shard& shard) {
  MappedShard mapped{&group, &shard, Classify(source.judge, shard, source.replica_n)};
  mapped.state = StateOfShard(source.judge, shard.id, mapped.standing);
  if (const auto busy = source.moving.find(shard.id); busy != source.moving.end()) {
    mapped.busy = busy->second;
    mapped.activities = ActivitiesOf(*busy->second.task, shard);
  }
  return mapped;
}

void CountInCell(const MappedShard& mapped, std::uint64_t bytes, ShardMapCell& cell) {
  const supervisor::ShardHealth health = mapped.standing.health;
  ++cell.shards;
  ++cell.states[mapped.state];
  cell.bytes += bytes;
  if (health == supervisor::ShardHealth::kUnderReplicated) ++cell.under_replicated;
  if (health > supervisor::ShardHealth::kUnderReplicated) ++cell.unavailable;
  if (mapped.busy.task != nullptr) ++cell.moving;
}

void AddToColumn(const ShardMapSource& source, const model::ShardGroup& group,
                 ShardMapColumn& column) {
  if (column.groups++ == 0) column.starts.first = group.start_time;
  column.starts.last = group.start_time;
  column.end = std::max(column.end, group.effective_end());
  for (const model::Shard& shard : group.shards) {
    const MappedShard mapped = MapShard(source, group, shard);
    for (const auto& [node, activity] : mapped.activities)
      ++column.cells[node].activities[activity];
    if (mapped.standing.health == supervisor::ShardHealth::kOwnerless) {
      CountInCell(mapped, 0, column.cells[NodeId()]);
      continue;
    }
    for (const model::ShardOwner owner : shard.owners) {
      const auto bytes = source.judge.census().BytesOf(owner.node_id, shard.id);
      CountInCell(mapped, bytes.value_or(0), column.cells[owner.node_id]);
    }
  }
}

}  // namespace

std::string_view Name(CopyActivity activity) {
  constexpr std::array<std::string_view, kCopyActivities.size()> kNames = {"queued", "sending",
                                                                           "receiving", "removing"};
  return kNames.at(static_cast<std::size_t>(activity));
}

std::string_view Name(ShardState state) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"healthy", "doubted", "incomparable", "conflicting", "under-replicated", "incomplete",
       "unavailable", "ownerless", "lost"});
  return kNames.at(static_cast<std::size_t>(state));
}

ShardState StateOfShard(const supervisor::fitness::Judge& judge, ShardId shard,
                        const supervisor::ShardStanding& standing) {
  using enum supervisor::fitness::Condition;
  using supervisor::ShardHealth;
  const model::ShardNote* note = model::ObservationsOf(judge.cluster()).notes.Find(shard);
  if (note != nullptr && note->presence == model::ShardPresence::kLost) return ShardState::kLost;
  if (standing.health == ShardHealth::kOwnerless) return ShardState::kOwnerless;
  if (standing.health == ShardHealth::kUnavailable) return ShardState::kUnavailable;
  if (!standing.incomplete.empty() || !standing.unindexed.empty()) return ShardState::kIncomplete;
  if (standing.health == ShardHealth::kUnderReplicated) return ShardState::kUnderReplicated;
  if (standing.conflicts > 0) return ShardState::kConflicting;
  if (!standing.problem.empty()) return ShardState::kIncomparable;
  const bool is_doubted = std::ranges::any_of(judge.OfShard(shard).copies, [](const auto& copy) {
    return copy.conditions.HasAny({kHandoffDropped, kWritesMissed, kLogLost, kUnloaded});
  });
  return is_doubted ? ShardState::kDoubted : ShardState::kHealthy;
}

std::map<ShardId, BusyTask> BusyTasks(const model::ShardJobs& jobs) {
  std::map<ShardId, BusyTask> busy;
  for (const auto& job : jobs.jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.kind != model::TaskKind::kCompare)
        busy.emplace(task.shard, BusyTask{job->id, &task});
      return false;
    });
  }
  return busy;
}

std::map<NodeId, CopyActivity> ActivitiesOf(const model::ShardTask& task,
                                            const model::Shard& shard) {
  using model::TaskStep;
  std::map<NodeId, CopyActivity> activities;
  const auto of_owners = [&](CopyActivity activity) {
    for (const model::ShardOwner owner : shard.owners) activities[owner.node_id] = activity;
  };
  switch (task.step) {
    case TaskStep::kQueued:
      if (model::StoredKind(task.kind) == model::TaskKind::kRepair)
        of_owners(CopyActivity::kQueued);
      activities[task.source] = CopyActivity::kQueued;
      break;
    case TaskStep::kClear:
    case TaskStep::kCopy:
    case TaskStep::kAdmit:
    case TaskStep::kCatchUp:
      activities[task.source] = CopyActivity::kSending;
      activities[task.destination] = CopyActivity::kReceiving;
      break;
    case TaskStep::kMerge:
      of_owners(CopyActivity::kReceiving);
      if (task.kind == model::TaskKind::kDrop) activities[task.source] = CopyActivity::kSending;
      break;
    case TaskStep::kRetire:
    case TaskStep::kDelete:
      activities[task.source] = CopyActivity::kRemoving;
      break;
    case TaskStep::kDiscard:
    case TaskStep::kWithdraw:
      activities[task.destination] = CopyActivity::kRemoving;
      break;
    case TaskStep::kFinished:
      break;
  }
  activities.erase(NodeId());  // A task need not have a source or a destination.
  return activities;
}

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
      const bool is_listed = node == NodeId() || shard.owners.Contains(node);
      if (!is_listed && !source.moving.contains(shard.id)) continue;
      MappedShard mapped = MapShard(source, *group, shard);
      const bool is_ownerless = mapped.standing.health == supervisor::ShardHealth::kOwnerless;
      if ((is_listed && is_ownerless == (node == NodeId())) || mapped.activities.contains(node)) {
        shards.push_back(std::move(mapped));
      }
    }
  }
  std::ranges::stable_sort(shards, std::greater(), [node](const MappedShard& mapped) {
    const auto here = mapped.activities.find(node);
    const bool is_under_way =
        here != mapped.activities.end() && here->second != CopyActivity::kQueued;
    return std::tuple(mapped.state, is_under_way, mapped.busy.task != nullptr);
  });
  CellListing listing{shards.size(), {}};
  for (std::size_t i = offset; i < shards.size() && listing.shards.size() < limit; ++i) {
    listing.shards.push_back(std::move(shards[i]));
  }
  return listing;
}

}  // namespace almanac::server
