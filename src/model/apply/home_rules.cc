// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/home_rules.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <tuple>
#include <utility>

#include "model/placement/capacity.h"
#include "model/placement/placement.h"

namespace almanac::model {
namespace {

/// Counts the live shards of the database that each node owns.
std::map<NodeId, std::int64_t> CountOwnedShards(const Database* database) {
  std::map<NodeId, std::int64_t> owned;
  if (database == nullptr) return owned;
  database->retention_policies.ForEach([&](const RetentionPolicy& policy) {
    policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
      if (!group->is_live()) return;
      for (const Shard& shard : group->shards) {
        for (const ShardOwner& owner : shard.owners) ++owned[owner.node_id];
      }
    });
  });
  return owned;
}

/// A node without a declared capacity counts as having the mean of the others.
std::map<NodeId, double> CapacitiesOf(const std::vector<Node>& nodes, const Placement& placement) {
  std::map<NodeId, double> capacities;
  double sum = 0;
  for (const Node& node : nodes) {
    if (const auto declared = DeclaredCapacity(placement, node.id)) {
      sum += capacities[node.id] = static_cast<double>(*declared);
    }
  }
  const double mean = capacities.empty() ? 1 : sum / static_cast<double>(capacities.size());
  for (const Node& node : nodes) capacities.try_emplace(node.id, mean);
  return capacities;
}

}  // namespace

void StoreRules(Draft& draft, PlacementRules rules) {
  const bool is_empty = rules == PlacementRules();
  draft.internal.rules =
      is_empty ? nullptr : std::make_shared<const PlacementRules>(std::move(rules));
}

void NoteRaisedMinimum(Draft& draft) {
  if (draft.state.max_shard_id == ShardId() || draft.state.data_nodes->nodes.size() < 2) return;
  PlacementRules rules = RulesOf(draft.internal);
  ++rules.unsettled_raises;
  StoreRules(draft, std::move(rules));
}

std::vector<NodeId> HomeChooser::OwnersOf(const std::string& database, std::size_t replicas,
                                          const std::vector<Node>& nodes,
                                          std::vector<NodeId> kept) {
  DatabaseHomes entry = RulesOf(draft_.internal).EntryOf(database);
  std::vector<NodeId>& homes = entry.homes;
  if (homes.size() < replicas) {
    Extend(database, replicas, nodes, homes);
    PlacementRules rules = RulesOf(draft_.internal);
    rules.Put(entry);
    StoreRules(draft_, std::move(rules));
  }
  for (const NodeId home : homes) {
    if (kept.size() < replicas && !std::ranges::contains(kept, home) &&
        std::ranges::contains(nodes, home, &Node::id)) {
      kept.push_back(home);
    }
  }
  if (kept.size() < replicas) Extend(database, replicas, nodes, kept);
  return kept;
}

void HomeChooser::Extend(const std::string& database, std::size_t count,
                         const std::vector<Node>& nodes, std::vector<NodeId>& chosen) {
  const HomesByDatabase& homes = RulesOf(draft_.internal).databases;
  const Placement& placement = PlacementOf(draft_.internal);
  std::map<NodeId, std::int64_t> owned = CountOwnedShards(draft_.state.databases.Find(database));
  std::map<NodeId, double> capacities = CapacitiesOf(nodes, placement);
  const auto cost = [&](const Node& node) {
    const std::string_view zone = placement.ZoneOf(node.id);
    const auto in_zone = std::ranges::count_if(
        chosen, [&](NodeId other) { return !zone.empty() && placement.ZoneOf(other) == zone; });
    return std::tuple(std::ranges::count(chosen, node.id), in_zone, -owned[node.id],
                      static_cast<double>(homes.CountHomesOn(node.id) + 1) / capacities[node.id]);
  };
  while (chosen.size() < count) {
    const NodeId best = std::ranges::min_element(nodes, {}, cost)->id;
    if (std::ranges::contains(chosen, best)) return;  // SetData can list a node twice.
    chosen.push_back(best);
  }
}

}  // namespace almanac::model
