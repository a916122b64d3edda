// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/present_owners.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>

namespace almanac::backup {
namespace {

/// An id can be assigned again after an import, so it does not identify a shard alone.
using ShardKey =
    std::tuple<ShardId, std::string_view, std::string_view, model::UnixNanos, model::UnixNanos>;

template <typename Visit>
void ForEachKeyedShard(const model::PublicState& state, const Visit& visit) {
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (!group->is_live()) return;
        for (const model::Shard& shard : group->shards) {
          visit(ShardKey(shard.id, database.name, policy.name, group->start_time, group->end_time),
                shard);
        }
      });
    });
  });
}

/// Replaces the owners of each live shard with owners_of(key, shard).
template <typename OwnersOf>
void ReplaceOwners(model::PublicState& state, const OwnersOf& owners_of) {
  (void)state.databases.Transform([&](model::Database database) {
    (void)database.retention_policies.Transform([&](model::RetentionPolicy policy) {
      std::vector<model::Ref<model::ShardGroup>> groups;
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& saved) {
        model::ShardGroup group = *saved;
        for (model::Shard& shard : group.shards) {
          const ShardKey key(shard.id, database.name, policy.name, group.start_time,
                             group.end_time);
          if (group.is_live()) shard.owners = owners_of(key, shard);
        }
        if (group == *saved) return groups.push_back(saved);
        groups.emplace_back(std::move(group));
      });
      policy.shard_groups = model::ShardGroups::FromVector(std::move(groups));
      return std::optional(std::move(policy));
    });
    return std::optional(std::move(database));
  });
}

class OwnerChoice {
 public:
  OwnerChoice(const model::PublicState& live, const AbsentCopies& absent) : absent_(absent) {
    for (const model::Node& node : live.data_nodes->nodes) live_nodes_.emplace(node.id, &node);
    ForEachKeyedShard(live, [&](const ShardKey& key, const model::Shard& shard) {
      present_.emplace(key, &shard);
    });
  }

  /// Empty if the backup's owners apply.
  [[nodiscard]] std::vector<model::ShardOwner> Kept(const ShardKey& key,
                                                    const model::Shard& saved) const {
    std::vector<model::ShardOwner> kept;
    const auto present = present_.find(key);
    if (present == present_.end()) return kept;
    bool has_copy = false;
    for (const model::ShardOwner& owner : present->second->owners) {
      if (!live_nodes_.contains(owner.node_id)) continue;
      const bool may_have_copy = !absent_.contains({saved.id, owner.node_id});
      has_copy = has_copy || may_have_copy;
      if (may_have_copy || saved.owners.Contains(owner.node_id)) kept.push_back(owner);
    }
    if (!has_copy) kept.clear();
    return kept;
  }

  [[nodiscard]] const model::Node& NodeOf(NodeId id) const { return *live_nodes_.at(id); }

 private:
  const AbsentCopies& absent_;
  std::map<NodeId, const model::Node*> live_nodes_;
  std::map<ShardKey, const model::Shard*> present_;
};

/// Puts `kept` in the place of the nodes with the same id or TCP address. Returns the present id of
/// each replaced node that was removed and added again.
std::map<NodeId, NodeId> KeepNodes(const std::vector<model::Node>& kept,
                                   model::PublicState& state) {
  std::map<NodeId, NodeId> renumbered;
  std::vector<model::Node> nodes = kept;
  for (const model::Node& saved : state.data_nodes->nodes) {
    if (std::ranges::contains(kept, saved.id, &model::Node::id)) continue;
    const auto same = std::ranges::find(kept, saved.tcp_address, &model::Node::tcp_address);
    if (same == kept.end()) {
      nodes.push_back(saved);
    } else {
      renumbered.emplace(saved.id, same->id);
    }
  }
  std::ranges::stable_sort(nodes, {}, &model::Node::id);
  state.data_nodes = model::Ref(model::NodeList{std::move(nodes)});
  return renumbered;
}

std::vector<model::ShardOwner> Renumbered(const model::ShardOwners& saved,
                                          const std::map<NodeId, NodeId>& ids) {
  std::vector<model::ShardOwner> owners;
  for (model::ShardOwner owner : saved) {
    if (const auto id = ids.find(owner.node_id); id != ids.end()) {
      if (saved.Contains(id->second)) continue;
      owner.node_id = id->second;
    }
    owners.push_back(std::move(owner));
  }
  return owners;
}

}  // namespace

KeptOwners KeepPresentOwners(const model::PublicState& live, const model::PublicState& backup,
                             const AbsentCopies& absent) {
  KeptOwners out{.state = backup};
  if (live.cluster_id != backup.cluster_id) return out;
  const OwnerChoice choice(live, absent);
  std::set<NodeId> owners;
  ForEachKeyedShard(backup, [&](const ShardKey& key, const model::Shard& saved) {
    const std::vector<model::ShardOwner> kept = choice.Kept(key, saved);
    for (const model::ShardOwner& owner : kept) owners.insert(owner.node_id);
    if (!kept.empty() && kept != saved.owners.list()) ++out.shards;
  });
  for (const NodeId id : owners) {
    const model::Node& node = choice.NodeOf(id);
    if (!std::ranges::contains(backup.data_nodes->nodes, node)) out.nodes.push_back(node);
  }
  if (out.shards == 0 && out.nodes.empty()) return out;
  const std::map<NodeId, NodeId> renumbered = KeepNodes(out.nodes, out.state);
  ReplaceOwners(out.state, [&](const ShardKey& key, const model::Shard& saved) {
    const std::vector<model::ShardOwner> kept = choice.Kept(key, saved);
    return kept.empty() ? Renumbered(saved.owners, renumbered) : kept;
  });
  return out;
}

void KeepEarlierOwners(const model::PublicState& before, AbsentCopies& absent) {
  AbsentCopies proven;
  ForEachKeyedShard(before, [&](const ShardKey&, const model::Shard& shard) {
    for (const model::ShardOwner& owner : shard.owners) {
      if (absent.contains({shard.id, owner.node_id})) proven.emplace(shard.id, owner.node_id);
    }
  });
  absent = std::move(proven);
}

}  // namespace almanac::backup
