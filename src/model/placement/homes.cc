// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/placement/homes.h"

#include <algorithm>
#include <utility>

#include "model/cluster.h"
#include "model/jobs/barrier_database.h"
#include "model/jobs/planned_owners.h"

namespace almanac::model {

namespace {

/// Whether the policy asks for one replica, and its newest group has no more.
bool KeepsOneReplica(const RetentionPolicy& policy, const std::set<ShardId>& moving) {
  if (policy.replica_n > 1) return false;
  const ShardGroup* newest = nullptr;
  policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
    if (group->is_live() && (newest == nullptr || group->start_time >= newest->start_time)) {
      newest = group.get();
    }
  });
  return newest == nullptr || std::ranges::any_of(newest->shards, [&](const Shard& shard) {
           return shard.owners.size() == 1 + moving.count(shard.id);
         });
}

}  // namespace

const DatabaseHomes* HomesByDatabase::Find(std::string_view database) const {
  const Entry* found = entries_.Find(database);
  return found == nullptr ? nullptr : found->get();
}

std::size_t HomesByDatabase::CountHomesOn(NodeId node) const {
  const auto found = counts_.find(node);
  return found == counts_.end() ? 0 : found->second;
}

void HomesByDatabase::ForEach(const std::function<void(const DatabaseHomes&)>& visit) const {
  entries_.ForEach([&](const std::string&, const Entry& entry) { visit(*entry); });
}

void HomesByDatabase::push_back(DatabaseHomes entry) {
  Erase(entry.database);
  for (const NodeId home : entry.homes) ++counts_[home];
  std::string name = entry.database;
  entries_.Set(std::move(name), std::make_shared<const DatabaseHomes>(std::move(entry)));
}

void HomesByDatabase::Erase(std::string_view database) {
  const DatabaseHomes* entry = Find(database);
  if (entry == nullptr) return;
  for (const NodeId home : entry->homes) {
    if (--counts_[home] == 0) counts_.erase(home);
  }
  entries_.Erase(database);
}

bool HomesByDatabase::operator==(const HomesByDatabase& other) const {
  return size() == other.size() &&
         !entries_.ForEachUntil([&](const std::string& name, const Entry& entry) {
           const DatabaseHomes* theirs = other.Find(name);
           return theirs == nullptr || *theirs != *entry;
         });
}

DatabaseHomes PlacementRules::EntryOf(std::string_view database) const {
  const DatabaseHomes* own = Find(database);
  return own == nullptr ? DatabaseHomes{.database = std::string(database)} : *own;
}

void PlacementRules::Put(DatabaseHomes entry) {
  const bool has_rule = entry.rule != PlacementRule::kUnset;
  if ((has_rule ? entry.rule : ClusterRule()) != PlacementRule::kTogether) entry.homes.clear();
  entry.is_chosen = entry.is_chosen && !entry.homes.empty();
  entry.is_inherited = entry.is_inherited && entry.min_replicas != 0;
  if (!has_rule && entry.homes.empty() && entry.min_replicas == 0) {
    databases.Erase(entry.database);
  } else if (const DatabaseHomes* old = Find(entry.database); old == nullptr || *old != entry) {
    databases.push_back(std::move(entry));
  }
}

void PlacementRules::EditEach(const std::function<void(DatabaseHomes&)>& edit) {
  HomesByDatabase(databases).ForEach([&](const DatabaseHomes& each) {
    DatabaseHomes entry = each;
    edit(entry);
    Put(std::move(entry));
  });
}

PlacementRule PlacementRules::ClusterRule() const {
  if (fallback != PlacementRule::kUnset) return fallback;
  return default_rule != PlacementRule::kUnset ? default_rule : PlacementRule::kSpread;
}

bool PlacementRules::IsTogether(std::string_view database) const {
  const DatabaseHomes* own = Find(database);
  const bool has_own_rule = own != nullptr && own->rule != PlacementRule::kUnset;
  return database != kInternalDatabase &&
         (has_own_rule ? own->rule : ClusterRule()) == PlacementRule::kTogether;
}

std::uint32_t PlacementRules::MinReplicasOf(std::string_view database) const {
  if (database == kInternalDatabase) return 1;
  const DatabaseHomes* own = Find(database);
  return own != nullptr && own->min_replicas != 0 ? own->min_replicas : std::max(min_replicas, 1U);
}

std::uint32_t PlacementRules::ReplicasOf(std::string_view database, std::uint32_t factor,
                                         std::size_t data_nodes) const {
  const auto least =
      static_cast<std::uint32_t>(std::min<std::size_t>(MinReplicasOf(database), data_nodes));
  return least > 1 ? std::max(factor, least) : factor;
}

PlacementRules DefaultRules() {
  return {.default_rule = PlacementRule::kTogether, .min_replicas = kDefaultMinReplicas};
}

PlacementRules WithDefaults(PlacementRules rules, const PublicState& state,
                            const std::set<ShardId>& moving) {
  if (rules.has_defaults()) return rules;
  state.databases.ForEach([&](const Database& database) {
    if (database.name == kInternalDatabase || IsBarrier(database)) return;
    DatabaseHomes entry = rules.EntryOf(database.name);
    if (rules.fallback == PlacementRule::kUnset && entry.rule == PlacementRule::kUnset &&
        IsSplit(database)) {
      entry.rule = PlacementRule::kSpread;
    }
    database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
      if (!KeepsOneReplica(policy, moving)) return;
      entry.min_replicas = 1;
      entry.is_inherited = true;
    });
    rules.Put(std::move(entry));
  });
  rules.default_rule = DefaultRules().default_rule;
  rules.min_replicas = DefaultRules().min_replicas;
  return rules;
}

std::uint32_t ReplicasOf(const Cluster& cluster, const Database& database,
                         const RetentionPolicy& policy) {
  return RulesOf(cluster).ReplicasOf(database.name, policy.replica_n,
                                     cluster.public_state().data_nodes->nodes.size());
}

Digest StateDigest(const PlacementRules& rules) {
  DigestBuilder builder;
  builder.Add(static_cast<std::uint64_t>(rules.fallback));
  rules.databases.ForEach([&](const DatabaseHomes& each) {
    builder.Add(each.database).Add(static_cast<std::uint64_t>(each.rule));
    builder.Add(std::uint64_t{each.is_chosen}).Add(each.homes.size());
    for (const NodeId home : each.homes) builder.Add(home.value());
    if (!rules.has_defaults()) return;
    builder.Add(std::uint64_t{each.min_replicas}).Add(std::uint64_t{each.is_inherited});
  });
  if (rules.has_defaults()) {
    builder.Add(static_cast<std::uint64_t>(rules.default_rule));
    builder.Add(std::uint64_t{rules.min_replicas}).Add(rules.unsettled_raises);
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

bool HasUserDatabases(const PublicState& state) {
  return state.databases.ForEachUntil([](Ordinal, const Database& database) {
    return database.name != kInternalDatabase && !IsBarrier(database);
  });
}

bool HasDividedGroups(const Database& database) {
  bool has_any = false;
  database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
    policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
      has_any = has_any || (group->is_live() && group->shards.size() > 1);
    });
  });
  return has_any;
}

std::string_view Name(PlacementRule rule) {
  if (rule == PlacementRule::kUnset) return "default";
  return rule == PlacementRule::kTogether ? "together" : "spread";
}

}  // namespace almanac::model
