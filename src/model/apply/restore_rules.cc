// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/restore_rules.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "model/apply/apply_to.h"
#include "model/apply/home_rules.h"
#include "model/apply/rejections.h"
#include "model/apply/retention_rules.h"
#include "model/apply/shard_group_rules.h"
#include "model/directory_name.h"
#include "model/jobs/barrier_database.h"

namespace almanac::model {
namespace {

/// Empty if the policy is valid.
std::string RestoredPolicyProblem(const RestoredPolicy& policy, std::set<ShardId>& sources) {
  if (!IsDirectoryName(policy.name)) return "the name is not valid";
  if (policy.duration < 0 || policy.shard_group_duration <= 0) return "a duration is not valid";
  std::string problem = CheckPolicySpec(
      {policy.name, policy.duration, policy.shard_group_duration, policy.replica_n});
  if (!problem.empty()) return problem;
  for (const RestoredGroup& group : policy.groups) {
    if (group.shards.empty()) return "a shard group has no shards";
    if (group.start_time >= group.end_time) return "a shard group ends before it starts";
    for (const RestoredShard& shard : group.shards) {
      if (!sources.insert(shard.source).second) return "a shard id occurs twice";
    }
  }
  return {};
}

std::string RestoredDatabaseProblem(const RestoredDatabase& database, std::set<ShardId>& sources) {
  if (!IsDirectoryName(database.name) || IsBarrierDatabase(database.name)) {
    return "the name is not valid";
  }
  std::set<std::string_view> names;
  for (const RestoredPolicy& policy : database.policies) {
    std::string problem = RestoredPolicyProblem(policy, sources);
    if (!names.insert(policy.name).second) problem = "the name occurs twice";
    if (!problem.empty()) return "retention policy \"" + policy.name + "\": " + problem;
  }
  names.clear();
  for (const RestoredQuery& query : database.queries) {
    if (!names.insert(query.name).second) return "a continuous query occurs twice";
  }
  return {};
}

std::size_t RestoredReplicas(const Draft& draft, const RestoredDatabase& database,
                             const RestoredPolicy& policy, std::size_t nodes) {
  return ReplicaCount(RulesOf(draft.internal).ReplicasOf(database.name, policy.replica_n, nodes),
                      nodes);
}

/// The nodes that would get a new group of this policy. Not empty if there is a data node.
std::vector<Node> RestoreCandidates(const Draft& draft, const RestoredDatabase& database,
                                    const RestoredPolicy& policy,
                                    const std::vector<NodeId>& absent) {
  const std::vector<Node> staying =
      WithoutDraining(draft.state.data_nodes->nodes, PlacementOf(draft.internal));
  return NodesForNewShards(staying, RestoredReplicas(draft, database, policy, staying.size()),
                           absent);
}

Outcome NoDataNodeToRestoreTo() {
  return RestoreRejected(RestoreRejection::kConflict, "the cluster has no data nodes");
}

/// Adds owners until the shard has `replicas`: first in other zones, then on the emptiest nodes.
void FillRestoredOwners(RestoredShard& shard, std::size_t replicas, const std::vector<Node>& nodes,
                        const Placement& placement, std::map<NodeId, std::size_t>& load) {
  const auto cost = [&](const Node& node) {
    const std::string_view zone = placement.ZoneOf(node.id);
    const auto in_zone = std::ranges::count_if(shard.owners, [&](NodeId owner) {
      return !zone.empty() && placement.ZoneOf(owner) == zone;
    });
    return std::tuple(std::ranges::count(shard.owners, node.id), in_zone, load[node.id]);
  };
  while (shard.owners.size() < replicas) {
    const NodeId best = std::ranges::min_element(nodes, {}, cost)->id;
    shard.owners.push_back(best);
    ++load[best];
  }
}

}  // namespace

Outcome RestoreRejected(RestoreRejection why, std::string text) {
  return {std::move(text), static_cast<std::uint64_t>(why)};
}

Outcome CheckRestoredDatabases(const Draft& draft, const std::vector<RestoredDatabase>& databases) {
  std::set<std::string_view> names;
  std::set<ShardId> sources;
  for (const RestoredDatabase& database : databases) {
    const std::string subject = "database \"" + database.name + "\"";
    std::string problem = RestoredDatabaseProblem(database, sources);
    if (!names.insert(database.name).second) problem = "the name occurs twice";
    if (!problem.empty()) return Rejected(problem.insert(0, subject + ": "));
    if (draft.state.databases.Find(database.name) != nullptr) {
      return RestoreRejected(RestoreRejection::kConflict, subject + " already exists");
    }
    if (Outcome free = CheckNameIsFree(draft, database.name); !free.ok()) {
      return RestoreRejected(RestoreRejection::kConflict, std::move(free.error));
    }
  }
  return {};
}

Outcome PlaceRestoredShards(Draft& draft, const std::vector<NodeId>& absent, RestorePlan& plan) {
  PublicState& state = draft.state;
  std::map<NodeId, std::size_t> load;
  std::size_t copies = 0;
  HomeChooser chooser(draft);
  for (RestoredDatabase& database : plan.databases) {
    for (RestoredPolicy& policy : database.policies) {
      if (policy.groups.empty()) continue;
      if (state.data_nodes->nodes.empty()) return NoDataNodeToRestoreTo();
      const std::vector<Node> nodes = RestoreCandidates(draft, database, policy, absent);
      const std::size_t replicas = RestoredReplicas(draft, database, policy, nodes.size());
      std::vector<NodeId> homes;
      if (RulesOf(draft.internal).IsTogether(database.name)) {
        homes = chooser.OwnersOf(database.name, replicas, nodes);
      }
      for (RestoredGroup& group : policy.groups) {
        copies += replicas * group.shards.size();
        if (copies > kRestoredCopiesMax) {
          return Rejected("too many copies of shards: the limit of one restore is " +
                          std::to_string(kRestoredCopiesMax));
        }
        group.id = state.max_shard_group_id = state.max_shard_group_id.Next();
        for (RestoredShard& shard : group.shards) {
          shard.id = state.max_shard_id = state.max_shard_id.Next();
          shard.owners = homes;
          for (const NodeId home : homes) ++load[home];
          FillRestoredOwners(shard, replicas, nodes, PlacementOf(draft.internal), load);
        }
      }
    }
  }
  return {};
}

Outcome ReplaceRestoredOwners(Draft& draft, const std::vector<NodeId>& absent,
                              const EntryContext& entry, RestorePlan& plan) {
  std::map<NodeId, std::size_t> load;
  ForEachRestoredShard(plan.databases, [&](auto&, auto&, const RestoredShard& shard) {
    for (const NodeId owner : shard.owners) ++load[owner];
  });
  if (load.empty()) return {};
  if (draft.state.data_nodes->nodes.empty()) return NoDataNodeToRestoreTo();
  const RestoredPolicy* current = nullptr;
  std::vector<Node> nodes;
  HomeChooser chooser(draft);
  std::map<std::vector<NodeId>, std::vector<NodeId>> completed;  // Of `current`, by kept owners.
  const auto replace = [&](const RestoredDatabase& database, const RestoredPolicy& policy,
                           RestoredShard& shard) {
    if (std::exchange(current, &policy) != &policy) {
      nodes = RestoreCandidates(draft, database, policy, absent);
      completed.clear();
    }
    std::erase_if(shard.owners, [&](NodeId owner) {
      if (std::ranges::contains(nodes, owner, &Node::id)) return false;
      RecordCopy(draft, shard.id, owner, CopyOrigin::kUnfinished, entry);
      return true;
    });
    const std::size_t replicas = RestoredReplicas(draft, database, policy, nodes.size());
    if (shard.owners.size() < replicas && RulesOf(draft.internal).IsTogether(database.name)) {
      const auto [owners, is_new] = completed.try_emplace(shard.owners);
      if (is_new) owners->second = chooser.OwnersOf(database.name, replicas, nodes, shard.owners);
      shard.owners = owners->second;
    }
    FillRestoredOwners(shard, replicas, nodes, PlacementOf(draft.internal), load);
    for (const NodeId owner : shard.owners) DropCopyRecord(draft, shard.id, owner);
  };
  ForEachRestoredShard(plan.databases, replace);
  return {};
}

}  // namespace almanac::model
