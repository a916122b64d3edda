// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_facts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "model/lookups.h"

namespace almanac::server {
namespace {

/// A returning node lacks only the points that were written while it was down. Those are in the
/// shard groups within this distance of the present, unless clients write old points.
constexpr Duration kRecentSpan = std::chrono::minutes(30);

QuerierState QuerierStateOf(fitness::Conditions conditions) {
  using enum fitness::Condition;
  if (conditions.Has(kDown)) return QuerierState::kDown;
  if (conditions.HasAny({kStarting, kCatchingUp})) return QuerierState::kReturning;
  const bool is_sound =
      IsFit(conditions.Without({kMaintenance, kDraining}), fitness::Purpose::kClients);
  return is_sound ? QuerierState::kSound : QuerierState::kUnfit;
}

}  // namespace

QuerierNode QuerierFacts::Of(NodeId node) const {
  const auto found = nodes.find(node);
  return found == nodes.end() ? QuerierNode{QuerierState::kUnfit} : found->second;
}

bool QuerierFacts::MayRead(NodeId runner, NodeId source) const {
  return std::ranges::any_of(owners, [&](const std::set<NodeId>& each) {
    return each.contains(source) && !each.contains(runner);
  });
}

std::size_t QuerierFacts::CountLacking(NodeId node) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      owners, [&](const std::set<NodeId>& each) { return !each.contains(node); }));
}

QuerierFacts GatherQuerierFacts(const fitness::Judge& judge) {
  QuerierFacts facts;
  const model::PublicState& state = judge.cluster().public_state();
  for (const DataNodeReport& node : judge.census().nodes) {
    const fitness::Conditions conditions = judge.OfNode(node.node.id);
    facts.nodes[node.node.id] = {QuerierStateOf(conditions),
                                 conditions.Has(fitness::Condition::kMaintenance),
                                 node.returned_at};
  }
  const model::Lease* lease =
      model::FindLease(*judge.cluster().private_state().leases, model::kContinuousQuerier);
  if (lease != nullptr && model::WasRemoved(state, lease->owner)) {
    facts.nodes[lease->owner] = {QuerierState::kDown};
  }
  const auto add_owners = [&](const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      std::set<NodeId> owners;
      for (const model::ShardOwner& owner : shard.owners) owners.insert(owner.node_id);
      facts.owners.insert(std::move(owners));
    }
  };
  const std::int64_t now = judge.now().unix_nanos;
  state.databases.ForEach([&](const model::Database& database) {
    if (database.continuous_queries.empty()) return;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      model::ForEachGroupIn(policy.shard_groups, now - kRecentSpan.count(),
                            now + kRecentSpan.count(), add_owners);
    });
  });
  return facts;
}

}  // namespace almanac::server
