// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/home_rules.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>

#include "model/apply/job_rules.h"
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

/// The share of the new databases that each node should get: its free space or, if no node's is
/// known, its declared capacity. A node without that figure counts as having the mean of the
/// others.
std::map<NodeId, double> SharesOfHomes(const std::vector<Node>& nodes, const Placement& placement) {
  const bool knows_free_space = placement.knows_free_space();
  std::map<NodeId, double> capacities;
  double sum = 0;
  for (const Node& node : nodes) {
    const std::uint64_t bytes = knows_free_space ? placement.MarksOf(node.id).free_bytes
                                                 : DeclaredCapacity(placement, node.id).value_or(0);
    if (bytes > 0) sum += capacities[node.id] = static_cast<double>(bytes);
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
    const std::size_t earlier = homes.size();
    Extend(database, replicas, nodes, homes);
    for (const NodeId home : std::span(homes).subspan(earlier)) CountNewHome(draft_, home);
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
  std::map<NodeId, double> shares = SharesOfHomes(nodes, placement);
  const bool knows_free_space = placement.knows_free_space();
  const auto cost = [&](const Node& node) {
    const std::string_view zone = placement.ZoneOf(node.id);
    const auto in_zone = std::ranges::count_if(
        chosen, [&](NodeId other) { return !zone.empty() && placement.ZoneOf(other) == zone; });
    // The free space already reflects the databases from before it was measured.
    const std::uint64_t all = homes.CountHomesOn(node.id);
    const std::uint64_t counted = knows_free_space ? placement.MarksOf(node.id).new_homes : all;
    return std::tuple(std::ranges::count(chosen, node.id), in_zone, -owned[node.id],
                      static_cast<double>(counted + 1) / shares[node.id],
                      knows_free_space ? all : 0);
  };
  while (chosen.size() < count) {
    const NodeId best = std::ranges::min_element(nodes, {}, cost)->id;
    if (std::ranges::contains(chosen, best)) return;  // SetData can list a node twice.
    chosen.push_back(best);
  }
}

}  // namespace almanac::model
