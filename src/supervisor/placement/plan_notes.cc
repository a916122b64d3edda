// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/plan_notes.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/text/lists.h"
#include "model/events/event.h"
#include "model/jobs/planned_owners.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"

namespace almanac::supervisor::placement {
namespace {

constexpr std::size_t kNotedDatabasesMax = 5;

std::string SplitNote(const std::set<std::string>& names, const std::string& remedy) {
  return NameDatabases(names) + (names.size() == 1 ? " is" : " are") +
         " split after this job, so the limits in docs/gateway.md#limits apply; " + remedy;
}

/// Removes `leaving` and adds `joining`. Either may be no node.
model::ShardOwners ReplaceOwner(const model::ShardOwners& owners, NodeId leaving, NodeId joining) {
  std::vector<model::ShardOwner> after = owners.list();
  std::erase_if(after, [&](const model::ShardOwner& owner) {
    return owner.node_id == leaving || owner.node_id == joining;
  });
  if (joining != NodeId()) after.push_back({joining, {}});
  return {std::move(after)};
}

/// Applies a task's change of owners to `planned`. Returns the task's database, or null if the task
/// changes no owner of a user's shard.
const model::Database* PlanOwners(const model::Cluster& cluster, const model::ShardTask& task,
                                  model::PlannedOwners* planned) {
  if (!model::ChangesOwners(task.kind)) return nullptr;
  const model::ShardView shard = model::FindShard(cluster, task.shard);
  if (!shard || shard.database->name == model::kInternalDatabase) return nullptr;
  model::ShardOwners& owners = planned->try_emplace(task.shard, *shard.owners).first->second;
  const NodeId leaving = model::DisownsSource(task.kind) ? task.source : task.replaced;
  owners = ReplaceOwner(owners, leaving, task.destination);
  return shard.database;
}

/// The owners that the shards will have when the active jobs have ended.
model::PlannedOwners OwnersAfterActiveJobs(const model::Cluster& cluster) {
  model::PlannedOwners planned;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.result == model::TaskResult::kNone) PlanOwners(cluster, task, &planned);
      return false;
    });
  }
  return planned;
}

}  // namespace

std::string NameDatabases(const std::set<std::string>& names) {
  std::vector<std::string> printable;
  printable.reserve(names.size());
  for (const std::string& name : names) printable.push_back(model::EventText(name));
  return NameList("database", printable, kNotedDatabasesMax);
}

std::map<std::string, model::JobId> JobsChangingOwners(const model::Cluster& cluster) {
  std::map<std::string, model::JobId> jobs;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (!model::ChangesOwners(task.kind)) return false;
      if (const auto shard = model::FindShard(cluster, task.shard)) {
        jobs[shard.database->name] = job->id;
      }
      return false;
    });
  }
  return jobs;
}

std::set<std::string> StayingSplit(const model::Cluster& cluster, std::set<std::string> split) {
  const model::PlannedOwners planned = OwnersAfterActiveJobs(cluster);
  const std::map<std::string, model::JobId> jobs = JobsChangingOwners(cluster);
  std::erase_if(split, [&](const std::string& name) {
    const auto job = jobs.find(name);
    return job != jobs.end() &&
           model::FindJob(cluster, job->second)->state == model::JobState::kRunning &&
           !model::IsSplitAfter(*model::FindDatabase(cluster, name), planned);
  });
  return split;
}

bool LacksReplicas(const model::Cluster& cluster, const model::Database& database) {
  const std::size_t nodes = cluster.public_state().data_nodes->nodes.size();
  bool lacks = false;
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    const std::size_t wanted =
        std::min<std::size_t>(model::ReplicasOf(cluster, database, policy), nodes);
    policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      if (lacks || !group->is_live()) return;
      for (const model::Shard& shard : group->shards) lacks = lacks || shard.owners.size() < wanted;
    });
  });
  return lacks;
}

std::vector<std::string> QueryImpactNotes(const model::Cluster& cluster,
                                          const std::vector<model::ShardTask>& tasks) {
  model::PlannedOwners planned = OwnersAfterActiveJobs(cluster);
  std::map<std::string_view, const model::Database*> changed;
  std::set<std::string> uploaded;
  for (const model::ShardTask& task : tasks) {
    const model::Database* database = PlanOwners(cluster, task, &planned);
    if (database == nullptr) continue;
    changed.emplace(database->name, database);
    if (task.destination != NodeId() && task.bytes > 0) uploaded.insert(database->name);
  }
  std::set<std::string> spread;
  std::set<std::string> together;
  for (const auto& [name, database] : changed) {
    if (!model::IsSplitAfter(*database, planned)) continue;
    (model::RulesOf(cluster).IsTogether(name) ? together : spread).insert(database->name);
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

}  // namespace almanac::supervisor::placement
