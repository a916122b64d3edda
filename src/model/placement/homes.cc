// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/placement/homes.h"

#include <algorithm>

#include "model/cluster.h"
#include "model/jobs/planned_owners.h"

namespace almanac::model {

const DatabaseHomes* PlacementRules::Find(std::string_view database) const {
  const auto found = std::ranges::lower_bound(databases, database, {}, &DatabaseHomes::database);
  return found != databases.end() && found->database == database ? &*found : nullptr;
}

bool PlacementRules::IsTogether(std::string_view database) const {
  const DatabaseHomes* own = Find(database);
  const bool has_own_rule = own != nullptr && own->rule != PlacementRule::kUnset;
  return database != kInternalDatabase &&
         (has_own_rule ? own->rule : fallback) == PlacementRule::kTogether;
}

Digest StateDigest(const PlacementRules& rules) {
  DigestBuilder builder;
  builder.Add(static_cast<std::uint64_t>(rules.fallback));
  for (const DatabaseHomes& each : rules.databases) {
    builder.Add(each.database).Add(static_cast<std::uint64_t>(each.rule));
    builder.Add(std::uint64_t{each.is_chosen}).Add(each.homes.size());
    for (const NodeId home : each.homes) builder.Add(home.value());
  }
  return builder.Finish();
}

const PlacementRules& RulesOf(const PrivateState& state) {
  static const PlacementRules none;
  return state.rules ? *state.rules : none;
}

const PlacementRules& RulesOf(const Cluster& cluster) { return RulesOf(cluster.private_state()); }

bool IsSplit(const Database& database) { return IsSplitAfter(database, {}); }

bool IsSplitAfter(const Database& database, const PlannedOwners& planned) {
  bool is_split = false;
  database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
    const ShardOwners* first = nullptr;
    policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
      if (is_split || !group->is_live()) return;
      for (const Shard& shard : group->shards) {
        const auto changed = planned.find(shard.id);
        const ShardOwners& owners = changed == planned.end() ? shard.owners : changed->second;
        if (first == nullptr) first = &owners;
        is_split = is_split || owners.size() != first->size();
        for (const ShardOwner& owner : owners) {
          is_split = is_split || !first->Contains(owner.node_id);
        }
      }
    });
  });
  return is_split;
}

std::string_view Name(PlacementRule rule) {
  if (rule == PlacementRule::kUnset) return "default";
  return rule == PlacementRule::kTogether ? "together" : "spread";
}

}  // namespace almanac::model
