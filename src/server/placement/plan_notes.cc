// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/placement/plan_notes.h"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/text/lists.h"
#include "model/events/event.h"
#include "model/homes.h"
#include "model/lookups.h"

namespace almanac::server::placement {
namespace {

constexpr std::size_t kNotedDatabasesMax = 5;

using PlannedOwners = std::map<ShardId, std::set<NodeId>>;

std::set<NodeId> OwnerSet(const model::ShardOwners& owners) {
  std::set<NodeId> ids;
  for (const model::ShardOwner& owner : owners) ids.insert(owner.node_id);
  return ids;
}

/// Returns what model::IsSplit() will return once the shards in `planned` have their new owners.
bool IsSplitAfter(const model::Database& database, const PlannedOwners& planned) {
  bool is_split = false;
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    std::optional<std::set<NodeId>> first;
    policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      if (is_split || !group->is_live()) return;
      for (const model::Shard& shard : group->shards) {
        const auto changed = planned.find(shard.id);
        const auto owners = changed != planned.end() ? changed->second : OwnerSet(shard.owners);
        if (!first) first = owners;
        is_split = is_split || first != owners;
      }
    });
  });
  return is_split;
}

std::string NameDatabases(const std::set<std::string>& names) {
  return NameList("database", names, kNotedDatabasesMax);
}

std::string SplitNote(const std::set<std::string>& names, const std::string& remedy) {
  return NameDatabases(names) + (names.size() == 1 ? " is" : " are") +
         " split after this job, so some queries return nothing at random; " + remedy;
}

}  // namespace

std::vector<std::string> NotesOn(const model::Cluster& cluster,
                                 const std::vector<model::ShardTask>& tasks) {
  PlannedOwners planned;
  std::map<std::string_view, const model::Database*> changed;
  std::set<std::string> uploaded;
  for (const model::ShardTask& task : tasks) {
    const bool leaves = task.kind == model::TaskKind::kMove || task.kind == model::TaskKind::kDrop;
    if (!leaves && task.kind != model::TaskKind::kAdd) continue;
    const model::ShardView shard = model::FindShard(cluster, task.shard);
    if (!shard || shard.database->name == model::kInternalDatabase) continue;
    std::set<NodeId>& owners =
        planned.try_emplace(task.shard, OwnerSet(*shard.owners)).first->second;
    owners.erase(leaves ? task.source : task.replaced);
    changed.emplace(shard.database->name, shard.database);
    if (task.destination == NodeId()) continue;
    owners.insert(task.destination);
    if (task.bytes > 0) uploaded.insert(model::EventText(shard.database->name));
  }
  std::set<std::string> spread;
  std::set<std::string> together;
  for (const auto& [name, database] : changed) {
    if (!IsSplitAfter(*database, planned)) continue;
    (model::RulesOf(cluster).IsTogether(name) ? together : spread).insert(model::EventText(name));
  }
  std::vector<std::string> notes;
  if (!together.empty()) {
    notes.push_back(SplitNote(together, "to gather the shards, run `rebalance` afterwards"));
  }
  if (!spread.empty()) {
    notes.push_back(
        SplitNote(spread, "to avoid that, run `placement together -db NAME`, then `rebalance`"));
  }
  if (!uploaded.empty()) {
    notes.push_back("SHOW statements on " + NameDatabases(uploaded) +
                    " wait while a node receives a shard; a time condition that excludes the "
                    "shard, such as WHERE time > now() - 1h, avoids the wait");
  }
  return notes;
}

}  // namespace almanac::server::placement
