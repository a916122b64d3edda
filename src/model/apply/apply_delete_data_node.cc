// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// DeleteDataNode: a data node goes, and its shards find new owners or their groups end.
//
// Layer: model. Nothing is copied: a new owner of a last replica starts with an empty shard.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

/// Shards owned in one group, by owner.
using OwnerLoads = std::map<NodeId, std::size_t>;

/// Finds owners for the shards of a group that have none any more. SetData can bring groups with a
/// million shards, and every server waits for this: so nothing here passes over the group again for
/// each shard.
class Adoption {
 public:
  explicit Adoption(const OwnerLoads& loads) {
    for (const auto& [id, load] : loads) by_load_.emplace(load, id);
  }

  /// The least loaded owner, of equals the one with the lowest id (the open implementation picks at
  /// random, so that replicas may differ). None if there are no candidates, or the choice is an id
  /// that a signed word can't hold.
  [[nodiscard]] std::optional<NodeId> NextOwner() {
    constexpr std::uint64_t kMaxId = std::numeric_limits<std::int64_t>::max();
    if (by_load_.empty() || by_load_.begin()->second.value() > kMaxId) return std::nullopt;
    auto least = by_load_.extract(by_load_.begin());
    ++least.value().first;
    const NodeId id = least.value().second;
    by_load_.insert(std::move(least));
    return id;
  }

 private:
  std::set<std::pair<std::size_t, NodeId>> by_load_;
};

/// The first place of each shard: where SetData brought one twice, the first gets the owner, as
/// ever.
std::map<ShardId, std::size_t> FirstPlaces(const std::vector<Shard>& shards) {
  std::map<ShardId, std::size_t> places;
  for (std::size_t i = 0; i < shards.size(); ++i) places.try_emplace(shards[i].id, i);
  return places;
}

/// Strikes the node's last place in the list. Whether there was one.
bool StrikeOwner(ShardOwners& all, NodeId node) {
  std::vector<ShardOwner> owners = all.list();
  const auto last = std::find_if(owners.rbegin(), owners.rend(),
                                 [&](const ShardOwner& owner) { return owner.node_id == node; });
  if (last == owners.rend()) return false;
  owners.erase(std::prev(last.base()));
  all = std::move(owners);
  return true;
}

struct Removal {
  std::optional<ShardGroup> changed;   ///< Absent: the group had nothing to do with it.
  std::optional<ShardId> left_orphan;  ///< The shard for which there was no new owner.
  std::vector<ShardId> emptied{};      ///< Shards that start again on a new owner.
};

Removal RemoveFromGroup(const ShardGroup& before, NodeId node, UnixNanos now) {
  ShardGroup group = before;
  OwnerLoads loads;
  bool is_changed = false;
  std::vector<ShardId> orphans;
  for (Shard& shard : group.shards) {
    for (const ShardOwner& owner : shard.owners) ++loads[owner.node_id];
    is_changed = StrikeOwner(shard.owners, node) || is_changed;
    if (shard.owners.empty()) orphans.push_back(shard.id);
  }
  if (orphans.size() == group.shards.size()) {  // A group without shards, too.
    group.deleted_at = now;
    return Removal{std::move(group), std::nullopt};
  }
  if (!orphans.empty()) {
    loads.erase(node);
    Adoption adoption(loads);
    const std::map<ShardId, std::size_t> places = FirstPlaces(group.shards);
    std::map<std::size_t, std::vector<ShardOwner>> found;
    for (const ShardId orphan : orphans) {
      const std::optional<NodeId> owner = adoption.NextOwner();
      if (!owner) return Removal{std::nullopt, orphan};
      found[places.at(orphan)].push_back(ShardOwner{*owner, {}});
    }
    for (auto& [place, owners] : found) {
      // A shard that is there twice may have had owners in its first place.
      std::vector<ShardOwner> all = group.shards[place].owners.list();
      all.insert(all.end(), owners.begin(), owners.end());
      group.shards[place].owners = std::move(all);
    }
    is_changed = true;
  }
  if (!is_changed) return {};
  return Removal{std::move(group), std::nullopt, std::move(orphans)};
}

}  // namespace

Outcome ApplyTo(Draft& draft, const DeleteDataNode& command, const EntryContext& entry) {
  NodeList next = *draft.state.data_nodes;
  const auto has_id = [&](const Node& node) { return node.id == command.id; };
  if (std::erase_if(next.nodes, has_id) == 0) return Rejected(text::kNodeNotFound);
  draft.state.data_nodes = Ref<NodeList>(std::move(next));
  DropNodeMarks(draft, command.id);
  DropCopyRecords(draft, command.id);
  DropConditions(draft, command.id);
  DropDisk(draft, command.id);
  DropHome(draft, command.id);

  std::optional<ShardId> left_orphan;
  std::vector<ShardId> emptied;
  draft.TransformShardGroups(
      [&](const ShardGroupSummary&) { return left_orphan.has_value(); },
      [&](const Ref<ShardGroup>& group) {
        if (left_orphan) return Edit<Ref<ShardGroup>>::Keep();
        Removal removal = RemoveFromGroup(*group, command.id, DeletionTime(entry));
        left_orphan = removal.left_orphan;
        emptied.insert(emptied.end(), removal.emptied.begin(), removal.emptied.end());
        if (!removal.changed) return Edit<Ref<ShardGroup>>::Keep();
        return Edit<Ref<ShardGroup>>::Replace(Ref<ShardGroup>(std::move(*removal.changed)));
      });
  if (left_orphan) return CannotReassignShard(*left_orphan);
  GiveUpNoted(draft, emptied);
  return {};
}

}  // namespace almanac::model
