// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on single shards, found by id wherever they are. Unknown ids are fine: these commands
// may be sent again.
//
// Layer: model.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "model/apply/apply_to.h"

namespace almanac::model {
namespace {

/// The place of this very group, whose id others may have.
std::size_t IndexOf(const ShardGroups& groups, const ShardGroup& wanted) {
  const ShardGroups::Found found = groups.FindFirst(
      [&](const ShardGroupSummary& summary) {
        return !summary.ids.Contains(wanted.id.value()) ||
               !summary.starts.Contains(wanted.start_time);
      },
      [&](const Ref<ShardGroup>& group) { return group.get() == &wanted; });
  CHECK(found);
  return found.index;
}

/// Edits the group that holds the shard by edit(group, iterator to the shard), which says whether
/// it changed anything.
template <typename EditGroup>
void EditGroupOf(Draft& draft, ShardId id, EditGroup&& edit) {
  const ShardPlace place = draft.shard_index.Find(draft.state.databases, id);
  if (!place) return;
  const Database& database = *draft.state.databases.Get(place.database);
  const RetentionPolicy& policy = *database.retention_policies.Get(place.policy);
  ShardGroup group = *place.group;
  if (!edit(group, std::ranges::find(group.shards, id, &Shard::id))) return;
  draft.ReplaceGroup(PolicyPlace{place.database, place.policy, &policy},
                     IndexOf(policy.shard_groups, *place.group), std::move(group));
}

/// The last shard takes its group with it.
void RemoveShard(ShardGroup& group, std::vector<Shard>::iterator shard, const EntryContext& entry) {
  group.shards.erase(shard);
  if (group.shards.empty()) group.deleted_at = DeletionTime(entry);
}

}  // namespace

Outcome ApplyTo(Draft& draft, const DropShard& command, const EntryContext& entry) {
  EditGroupOf(draft, command.id, [&](ShardGroup& group, auto shard) {
    RemoveShard(group, shard, entry);
    return true;
  });
  return {};
}

Outcome ApplyTo(Draft& draft, const CopyShardOwner& command, const EntryContext& entry) {
  DropCopyRecord(draft, command.id, command.node_id);
  bool is_added = false;
  EditGroupOf(draft, command.id, [&](ShardGroup&, auto shard) {
    if (shard->owners.Contains(command.node_id)) return false;
    std::vector<ShardOwner> owners = shard->owners.list();
    const auto place = std::find_if(owners.begin(), owners.end(), [&](const ShardOwner& owner) {
      return owner.node_id > command.node_id;
    });
    owners.insert(place, ShardOwner{command.node_id, {}});
    shard->owners = std::move(owners);
    is_added = true;
    return true;
  });
  if (is_added) ResetCopyState(draft, command.id, command.node_id, entry);
  return {};
}

Outcome ApplyTo(Draft& draft, const RemoveShardOwner& command, const EntryContext& entry) {
  EditGroupOf(draft, command.id, [&](ShardGroup& group, auto shard) {
    std::vector<ShardOwner> owners = shard->owners.list();
    const auto place = std::find_if(owners.begin(), owners.end(), [&](const ShardOwner& owner) {
      return owner.node_id == command.node_id;
    });
    const bool was_owner = place != owners.end();
    if (was_owner) owners.erase(place);
    // A shard that had no owners before goes too.
    const bool is_orphan = owners.empty();
    shard->owners = std::move(owners);
    if (is_orphan) RemoveShard(group, shard, entry);
    return was_owner || is_orphan;
  });
  ResetCopyState(draft, command.id, command.node_id, entry);
  return {};
}

}  // namespace almanac::model
