// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/placement_reasons.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "supervisor/census/census_report.h"
#include "supervisor/placement/plan_notes.h"

namespace almanac::server {
namespace {

constexpr std::size_t kOwnRulesAdvisedMax = 5;
constexpr std::size_t kPlacementNamesMax = 3;

void AddSplitDatabases(const ClusterFacts& facts, const std::set<std::string>& split,
                       std::vector<HealthReason>* out) {
  if (split.empty()) return;
  HealthReason& note = out->emplace_back(HealthReason{
      .code = "databases-split",
      .text = "the shards of " + supervisor::placement::NameDatabases(split) +
              " have different owners, so SLIMIT and SOFFSET can return wrong series, rows with "
              "equal times can change their order, and Flux and Prometheus reads can fail or be "
              "silently wrong",
      .advice = "if you need those, keep each database together, if it fits on one data node; see "
                "docs/gateway.md#limits"});
  model::JobId job;
  for (const auto& [database, id] : supervisor::placement::JobsChangingOwners(*facts.cluster)) {
    if (split.contains(database)) job = std::max(job, id);
  }
  if (job != model::JobId()) {
    const std::string id = std::to_string(job.value());
    note.advice = "wait for job " + id + ", which is changing the owners";
    note.commands = {"influxd-ctl jobs show " + id};
    return;
  }
  const auto lacks_replicas = [&](const std::string& name) {
    const model::Database* database = model::FindDatabase(*facts.cluster, name);
    return database != nullptr && supervisor::placement::LacksReplicas(*facts.cluster, *database);
  };
  if (std::ranges::any_of(split, lacks_replicas)) {
    note.advice = "restore the missing replicas first, as advised for the shards that lack them";
    return;
  }
  const model::PlacementRules& rules = model::RulesOf(*facts.cluster);
  const std::string command = "influxd-ctl placement together";
  bool needs_cluster_rule = false;
  for (const std::string& name : split) {
    if (rules.IsTogether(name)) continue;
    const model::DatabaseHomes* own = rules.Find(name);
    if (own == nullptr || own->rule == model::PlacementRule::kUnset) {
      needs_cluster_rule = true;
    } else if (note.commands.size() < kOwnRulesAdvisedMax) {
      note.commands.push_back(command + " -db " + ShellWord(name));
    }
  }
  if (needs_cluster_rule) note.commands.push_back(command);
  note.commands.emplace_back("influxd-ctl rebalance");
}

void AddDividedGroups(const supervisor::CensusReport& census, std::vector<HealthReason>* out) {
  const std::vector<std::string>& names = census.shards->divided;
  if (names.empty()) return;
  out->push_back({.code = "groups-divided",
                  .text = "older shard groups of " +
                          supervisor::placement::NameDatabases({names.begin(), names.end()}) +
                          " have several shards, so SLIMIT and SOFFSET can return wrong series",
                  .advice = "if you need those, copy the points into a new database with restore "
                            "-merge; see docs/placement.md#groups-with-several-shards"});
}

/// Whether only an inherited exception keeps a policy of the database at one replica.
bool HasUnacceptedReplica(const model::Cluster& cluster, const model::Database& database) {
  const model::PlacementRules& rules = model::RulesOf(cluster);
  const model::DatabaseHomes* entry = rules.Find(database.name);
  return entry != nullptr && entry->is_inherited && rules.min_replicas > 1 &&
         cluster.public_state().data_nodes->nodes.size() > 1 &&
         database.retention_policies.ForEachUntil(
             [](model::Ordinal, const model::RetentionPolicy& policy) {
               return policy.replica_n < 2;
             });
}

void AddInheritedReplicas(const model::Cluster& cluster, std::vector<HealthReason>* out) {
  std::set<std::string> names;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    if (HasUnacceptedReplica(cluster, database)) names.insert(database.name);
  });
  if (names.empty()) return;
  HealthReason& reason = out->emplace_back(HealthReason{
      .code = "single-replica-inherited",
      .text = "only one replica is kept of policies in " +
              supervisor::placement::NameDatabases(names) + ", so a lost disk loses points",
      .advice =
          "add a replica with min-replicas default, which needs twice the disk, or accept one "
          "replica with min-replicas 1"});
  const auto advise = [&](const std::string& scope) {
    reason.commands.push_back("influxd-ctl min-replicas default " + scope);
    reason.commands.push_back("influxd-ctl min-replicas 1 " + scope);
  };
  advise("-db " + ShellWord(*names.begin()));
  if (names.size() == 1) return;
  reason.advice += "; -inherited does so for all these databases";
  advise("-inherited");
}

std::string QuoteForInfluxQl(const std::string& name) {
  std::string quoted = "\"";
  for (const char byte : name) {
    if (byte == '"' || byte == '\\' || byte == '\n') quoted += '\\';
    quoted += byte == '\n' ? 'n' : byte;
  }
  return quoted + '"';
}

/// A single node whose policies ask for one replica is taken to be intended.
void AddSingleReplicas(const model::Cluster& cluster, std::vector<HealthReason>* out) {
  const std::size_t nodes = cluster.public_state().data_nodes->nodes.size();
  if (nodes == 0) return;
  std::vector<std::string> names;
  std::vector<std::string> statements;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    if (database.name == model::kInternalDatabase || model::IsBarrierDatabase(database.name) ||
        HasUnacceptedReplica(cluster, database)) {
      return;
    }
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if ((model::ReplicasOf(cluster, database, policy) > 1) == (nodes > 1)) return;
      names.push_back(database.name + "." + policy.name);
      if (nodes == 1 || names.size() > kPlacementNamesMax) return;
      statements.push_back("ALTER RETENTION POLICY " + QuoteForInfluxQl(policy.name) + " ON " +
                           QuoteForInfluxQl(database.name) + " REPLICATION 2");
    });
  });
  if (names.empty()) return;
  const std::string list = AbridgeList(names, kPlacementNamesMax);
  out->push_back(
      {.code = "single-replica",
       .text = (names.size() == 1 ? "policy " + list + " has" : "policies " + list + " have") +
               " one replica, so a lost disk loses points",
       .advice = nodes == 1
                     ? "to add a replica, add a data node"
                     : "to add a replica, raise the minimum with influxd-ctl min-replicas, or run "
                       "ALTER RETENTION POLICY on any data node, "
                       "and then influxd-ctl heal; see docs/placement.md#the-minimum-of-replicas",
       .statements = std::move(statements)});
}

}  // namespace

void AddPlacementReasons(const ClusterFacts& facts, ClusterStatus* status) {
  const supervisor::CensusReport& census = *facts.health.census;
  AddSplitDatabases(facts, {census.shards->split.begin(), census.shards->split.end()},
                    &status->notes);
  AddDividedGroups(census, &status->notes);
  AddInheritedReplicas(*facts.cluster, &status->reasons);
  AddSingleReplicas(*facts.cluster, &status->notes);
}

}  // namespace almanac::server
