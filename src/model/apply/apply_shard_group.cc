// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on shard groups: create, delete, truncate, prune.
//
// Layer: model.
#include <algorithm>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "model/apply/apply_to.h"
#include "model/apply/home_rules.h"
#include "model/apply/job_rules.h"
#include "model/apply/rejections.h"
#include "model/apply/retention_rules.h"
#include "model/apply/shard_group_rules.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// How long a deleted group stays listed, so that data nodes learn of its end.
constexpr std::int64_t kDeletedGroupRetention = 14 * kDay;

/// Puts a new group where it belongs. Only here are groups sorted: truncations and SetData may have
/// left them unsorted, and then they all are sorted again.
void InsertGroup(ShardGroups& groups, Ref<ShardGroup> group) {
  const ShardGroupKey key = KeyOf(*group);
  if (groups.summary().is_sorted) {
    const std::size_t index = groups.PartitionPoint(
        [&](const ShardGroupSummary& summary) { return summary.last <= key; },
        [&](const Ref<ShardGroup>& present) { return KeyOf(*present) <= key; });
    groups.Insert(index, std::move(group));
    return;
  }
  std::vector<Ref<ShardGroup>> all;
  all.reserve(groups.size() + 1);
  groups.ForEach([&](const Ref<ShardGroup>& present) { all.push_back(present); });
  all.push_back(std::move(group));
  std::stable_sort(all.begin(), all.end(), [](const Ref<ShardGroup>& a, const Ref<ShardGroup>& b) {
    return KeyOf(*a) < KeyOf(*b);
  });
  groups = ShardGroups::FromVector(std::move(all));
}

/// The owners of each shard of a new group.
std::vector<ShardOwners> OwnersOfNewGroup(Draft& draft, const std::string& database,
                                          const std::vector<Node>& nodes, std::size_t replicas,
                                          const MovingGroup& moving) {
  if (!RulesOf(draft.internal).IsTogether(database)) {
    // The Index before this command turns the owners round, so that load spreads and replicas
    // agree.
    const std::size_t cursor = draft.state.index.value() % nodes.size();
    return SpreadOverZones(nodes, ShardCount(replicas, nodes.size()), replicas, cursor,
                           PlacementOf(draft.internal));
  }
  HomeChooser chooser(draft);
  std::vector<ShardOwner> owners;
  owners.reserve(replicas);
  // The move stores its homes itself, so the chooser must not add any while it has enough.
  const bool has_all = moving.is_complete || moving.owners.size() == replicas;
  for (const NodeId node :
       has_all ? moving.owners : chooser.OwnersOf(database, replicas, nodes, moving.owners)) {
    owners.push_back({node, {}});
  }
  return {ShardOwners::Of(owners)};
}

/// Cuts the group for `time` and takes ids for it and its shards from the counters.
ShardGroup NewGroup(Draft& draft, const RetentionPolicy& policy, UnixNanos time,
                    std::vector<ShardOwners> shards) {
  PublicState& state = draft.state;
  const TimeRange range =
      FreeRangeAround(policy.shard_groups, time, AlignedRange(time, policy.shard_group_duration));
  ShardGroup group;
  group.id = state.max_shard_group_id = state.max_shard_group_id.Next();
  group.start_time = range.start;
  group.end_time = range.end;
  group.shards.reserve(shards.size());
  for (ShardOwners& owners : shards) {
    state.max_shard_id = state.max_shard_id.Next();
    group.shards.push_back(Shard{state.max_shard_id, std::move(owners), {}});
  }
  return group;
}

/// None below kShardNotes, so that earlier entries replay unchanged.
std::vector<NodeId> AvoidedFullNodes(const PrivateState& state) {
  std::vector<NodeId> full;
  if (state.feature_level < FeatureLevel::kShardNotes) return full;
  for (const NotedCondition& noted : ObservationsOf(state).conditions) {
    if (noted.condition == NodeCondition::kFull) full.push_back(noted.node);
  }
  return full;
}

UnixNanos PruneCutOff(UnixNanos now) {
  return now < kMinTime + kDeletedGroupRetention ? kMinTime : now - kDeletedGroupRetention;
}

// A truncated group may be truncated earlier, never later. The groups are not sorted again.
// Null for `only` selects all groups.
void Truncate(Draft& draft, UnixNanos time, const std::set<ShardGroupId>* only) {
  draft.TransformShardGroups(
      [&](const ShardGroupSummary& summary) {
        return summary.live_count == 0 || summary.live_end_time_max <= time;
      },
      [&](const Ref<ShardGroup>& group) {
        const bool is_untouched = time >= group->end_time || !group->is_live() ||
                                  (only != nullptr && !only->contains(group->id)) ||
                                  (group->truncated_at && *group->truncated_at < time);
        if (is_untouched) return Edit<Ref<ShardGroup>>::Keep();
        ShardGroup next = *group;
        // A group of the future ends up empty.
        next.truncated_at = std::max(time, group->start_time);
        return Edit<Ref<ShardGroup>>::Replace(Ref<ShardGroup>(std::move(next)));
      });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const CreateShardGroup& command, const EntryContext& entry) {
  std::vector<Node> staying;
  if (draft.internal.placement) {
    staying = WithoutDraining(draft.state.data_nodes->nodes, *draft.internal.placement);
  }
  const std::vector<Node>& data_nodes = staying.empty() ? draft.state.data_nodes->nodes : staying;
  if (data_nodes.empty()) return {};
  const auto place = draft.FindPolicy(command.database, command.policy);
  if (!place) return place.error();
  if (FindGroupAt(place->value->shard_groups, command.timestamp)) return {};
  RetentionPolicy policy = *place->value;
  const std::size_t replicas = ReplicaCount(
      RulesOf(draft.internal).ReplicasOf(command.database, policy.replica_n, data_nodes.size()),
      data_nodes.size());
  std::vector<Node> heard;
  if (!entry.silent_data_nodes.empty()) {
    heard = NodesForNewShards(data_nodes, replicas, entry.silent_data_nodes);
  }
  // A full node is still a better owner than one that does not respond.
  std::vector<NodeId> avoided = AvoidedFullNodes(draft.internal);
  if (!avoided.empty()) {
    heard = NodesForNewShards(heard.empty() ? data_nodes : heard, replicas, avoided);
  }
  avoided.insert(avoided.end(), entry.silent_data_nodes.begin(), entry.silent_data_nodes.end());
  const std::vector<Node>& nodes = heard.empty() ? data_nodes : heard;
  const bool is_together = RulesOf(draft.internal).IsTogether(command.database);
  if (replicas * (is_together ? 1 : ShardCount(replicas, nodes.size())) > limits::kGroupOwnersMax) {
    return TooManyOwners(replicas, nodes.size());
  }
  MovingGroup moving;
  if (is_together) {
    moving = PlaceMovingGroup(
        draft, {command.database, policy, command.timestamp, replicas, nodes, avoided});
  }
  Ref<ShardGroup> group(
      NewGroup(draft, policy, command.timestamp,
               OwnersOfNewGroup(draft, command.database, nodes, replicas, moving)));
  AppendLateTasks(draft, std::move(moving), draft.state.max_shard_id, entry);
  draft.shard_index.AddGroup(place->database, place->policy, *group);
  InsertGroup(policy.shard_groups, std::move(group));
  draft.ReplacePolicy(*place, std::move(policy));
  return {};
}

// A group that is deleted already is stamped again.
Outcome ApplyTo(Draft& draft, const DeleteShardGroup& command, const EntryContext& entry) {
  const auto place = draft.FindPolicy(command.database, command.policy);
  if (!place) return place.error();
  const auto found = FindGroupById(place->value->shard_groups, command.shard_group_id);
  if (!found) return Rejected(text::kShardGroupNotFound);
  ShardGroup group = **found.value;
  group.deleted_at = DeletionTime(entry);
  draft.ReplaceGroup(*place, found.index, std::move(group));
  return {};
}

Outcome ApplyTo(Draft& draft, const TruncateShardGroups& command, const EntryContext&) {
  Truncate(draft, command.timestamp, nullptr);
  return {};
}

Outcome ApplyTo(Draft& draft, const TruncateGroups& command, const EntryContext&) {
  const std::set<ShardGroupId> only(command.groups.begin(), command.groups.end());
  Truncate(draft, command.timestamp, &only);
  draft.advances_index = true;
  return {};
}

Outcome ApplyTo(Draft& draft, const PruneShardGroups&, const EntryContext& entry) {
  const UnixNanos cut_off = PruneCutOff(entry.wall_now.unix_nanos);
  draft.TransformShardGroups(
      [&](const ShardGroupSummary& summary) { return summary.deleted_at_min >= cut_off; },
      [&](const Ref<ShardGroup>& group) {
        if (!group->deleted_at || *group->deleted_at >= cut_off) {
          return Edit<Ref<ShardGroup>>::Keep();
        }
        return Edit<Ref<ShardGroup>>::Erase();
      });
  return {};
}

}  // namespace almanac::model
