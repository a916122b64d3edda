// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/stop_check.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/lookups.h"
#include "model/restores.h"
#include "model/shard_jobs.h"

namespace almanac::server {
namespace {

/// The most shards, databases or causes that one list names.
constexpr std::size_t kObstacleItemsMax = 5;

using QueuedPoints = std::set<std::pair<NodeId, ShardId>>;

bool IsResponsive(const DataNodeReport& node) {
  return node.state != DataNodeState::kDown && !node.is_hung;
}

bool HasFreshListing(const DataStopFacts& facts, const DataNodeReport& node) {
  return node.is_listed() && node.listing->asked_at >= facts.asked_at;
}

/// A node that is down or hung cannot be asked, so its last known queues count.
QueuedPoints AllQueuedPoints(const CensusReport& census) {
  QueuedPoints queued;
  for (const DataNodeReport& node : census.nodes) {
    if (node.activity) queued.insert(node.activity->pending.begin(), node.activity->pending.end());
  }
  return queued;
}

/// Any node may hold a queue for any other, so the statistics of every running node are needed.
void CheckStatistics(const DataStopFacts& facts, StopObstacles* out) {
  for (const DataNodeReport& node : facts.census.nodes) {
    if (!IsResponsive(node)) continue;
    if (node.has_workload() && node.activity->asked_at >= facts.asked_at) continue;
    out->push_back({ObstacleKind::kNoEvidence,
                    "the handoff queues of " + node.node.tcp_address + " are unknown" +
                        (node.activity_problem.empty() ? "" : ": " + node.activity_problem)});
  }
}

/// Returns why this owner's copy cannot replace that of the stopping node, as a phrase that follows
/// the owner's address. Returns "" if it can.
std::string_view WhyNoSubstitute(const DataStopFacts& facts, const DataNodeReport& owner,
                                 const ShardStanding& standing, bool has_queued_points) {
  const auto is_in = [&owner](const std::vector<NodeId>& nodes) {
    return std::ranges::find(nodes, owner.node.id) != nodes.end();
  };
  if (facts.in_maintenance.contains(owner.node.id)) return "is in maintenance";
  if (owner.state == DataNodeState::kDown) return "is down";
  if (owner.is_hung) return "is hung";
  if (owner.is_detached) return "has lost its list of meta servers";
  if (owner.activity && owner.activity->write_fault) return "fails writes";
  if (owner.is_starting || owner.is_catching_up || is_in(standing.behind)) return "is catching up";
  if (!HasFreshListing(facts, owner)) return "has not listed its shards";
  if (!is_in(standing.replicas)) return "lacks points";
  if (has_queued_points) return "has not received its queued points";
  if (standing.needs_newer_listing) return "has an unconfirmed copy";
  return "";
}

/// The shards that would have no complete replica if one node stopped.
struct ExposedShards {
  std::map<std::string, std::vector<ShardId>> by_cause;  ///< The replicated shards, by cause.
  std::vector<ShardId> unreplicated;
  std::set<std::string> unreplicated_databases;
};

/// Returns why none of `other_owners` has a complete replica of the shard, or "" if one has.
std::string WhyLastReplica(const DataStopFacts& facts, const QueuedPoints& queued,
                           const ShardStanding& standing, ShardId shard,
                           const std::set<NodeId>& other_owners) {
  std::vector<std::string> causes;
  std::size_t substitutes = 0;
  for (const NodeId id : other_owners) {
    const DataNodeReport& owner = *facts.census.Find(id);
    const std::string_view why =
        WhyNoSubstitute(facts, owner, standing, queued.contains({id, shard}));
    if (why.empty()) {
      ++substitutes;
    } else {
      causes.push_back(owner.node.tcp_address + " " + std::string(why));
    }
  }
  // If the replicas cannot be compared, one of them is probably damaged.
  if (substitutes > (standing.problem.empty() ? 0U : 1U)) return "";
  return substitutes > 0 ? "the replicas cannot be compared" : FormatList(causes);
}

ExposedShards FindExposedShards(const DataStopFacts& facts, NodeId node) {
  const QueuedPoints queued = AllQueuedPoints(facts.census);
  ExposedShards exposed;
  ForEachKeptShard(
      facts.cluster, [&](const model::Database& database, const model::RetentionPolicy& policy,
                         const model::Shard& shard) {
        std::set<NodeId> owners;
        for (const model::ShardOwner& owner : shard.owners) {
          if (facts.census.Find(owner.node_id) != nullptr) owners.insert(owner.node_id);
        }
        if (owners.erase(node) == 0) return;
        const ShardStanding standing = facts.census.Classify(shard, policy.replica_n);
        if (owners.empty() && standing.wanted > 1) {
          exposed.by_cause["it is the only owner; run heal"].push_back(shard.id);
          return;
        }
        if (owners.empty()) {
          exposed.unreplicated.push_back(shard.id);
          exposed.unreplicated_databases.insert(database.name);
          return;
        }
        const std::string cause = WhyLastReplica(facts, queued, standing, shard.id, owners);
        if (!cause.empty()) exposed.by_cause[cause].push_back(shard.id);
      });
  return exposed;
}

void CheckShards(const DataStopFacts& facts, const DataNodeReport& node, StopObstacles* out) {
  const ExposedShards exposed = FindExposedShards(facts, node.node.id);
  std::size_t listed = 0;
  for (const auto& [cause, shards] : exposed.by_cause) {
    if (listed++ == kObstacleItemsMax) break;
    out->push_back({ObstacleKind::kLastReplica, NameList("shard", shards, kObstacleItemsMax) +
                                                    " would have no complete replica: " + cause});
  }
  if (exposed.unreplicated.empty()) return;
  out->push_back({ObstacleKind::kUnreplicated,
                  NameList("shard", exposed.unreplicated, kObstacleItemsMax) + " of " +
                      NameList("database", exposed.unreplicated_databases, kObstacleItemsMax) +
                      " cannot be read or written while the only owner, " + node.node.tcp_address +
                      ", is down"});
}

/// A task reads or merges every owner's copy, so it depends on owners that it does not name.
bool TaskNeedsNode(const model::Cluster& cluster, const model::ShardTask& task, NodeId node) {
  if (task.source == node || task.destination == node) return true;
  const model::ShardView shard = model::FindShard(cluster, task.shard);
  return shard && shard.owners->Contains(node);
}

void CheckJobs(const DataStopFacts& facts, const DataNodeReport& node, StopObstacles* out) {
  const NodeId id = node.node.id;
  for (const model::Ref<model::ShardJob>& job : model::JobsOf(facts.cluster).jobs) {
    if (model::HasEnded(job->state)) continue;
    bool needs_node = false;
    job->ForEachUnfinished([&](std::size_t /*position*/, const model::ShardTask& task) {
      needs_node = TaskNeedsNode(facts.cluster, task, id);
      return needs_node;
    });
    if (!needs_node) continue;
    out->push_back({ObstacleKind::kJob, "job " + std::to_string(job->id.value()) + " (" +
                                            std::string(model::Name(job->kind)) + ", " +
                                            std::string(model::Name(job->state)) + ") depends on " +
                                            node.node.tcp_address});
  }
  for (const model::OpenRestore& restore : model::RestoresOf(facts.cluster).open) {
    if (facts.now.unix_nanos >= restore.held_until_wall) continue;
    bool needs_node = false;
    model::ForEachRestoredShard(
        restore.plan->databases, [&](const auto&, const auto&, const model::RestoredShard& shard) {
          needs_node = needs_node || std::ranges::count(shard.owners, id) > 0;
        });
    if (!needs_node) continue;
    out->push_back({ObstacleKind::kJob, "restore " + std::to_string(restore.id) + " depends on " +
                                            node.node.tcp_address});
  }
}

/// Reports the node's pending handoff queues. `are_targets_responsive` selects those whose targets
/// respond, or those whose targets do not.
void CheckQueuesOf(const CensusReport& census, const DataNodeReport& node,
                   bool are_targets_responsive, StopObstacles* out) {
  if (!IsResponsive(node) || !node.activity) return;
  std::set<std::string> targets;
  for (const auto& [id, shard] : node.activity->pending) {
    const DataNodeReport* target = census.Find(id);
    if (target == nullptr || IsResponsive(*target) != are_targets_responsive) continue;
    const model::ShardView found = model::FindShard(*census.cluster, shard);
    if (!found || !found.is_live || found.database->name == kMonitorDatabaseName) continue;
    targets.insert(target->node.tcp_address +
                   (are_targets_responsive ? "" : " (" + std::string(target->state_name()) + ")"));
  }
  if (targets.empty()) return;
  out->push_back({ObstacleKind::kOwnQueues, node.node.tcp_address + " holds queued points for " +
                                                AbridgeList(targets, kObstacleItemsMax)});
}

}  // namespace

std::string_view Name(ObstacleKind kind) {
  static constexpr std::array<std::string_view, 10> kNames = {
      "no-evidence", "catching-up", "last-replica", "job",    "own-queues",
      "not-ready",   "concurrent",  "unreplicated", "quorum", "few-voters"};
  return kNames.at(static_cast<std::size_t>(kind));
}

StopObstacles CheckDataNodeStop(const DataStopFacts& facts, NodeId node) {
  const DataNodeReport* report = facts.census.Find(node);
  CHECK(report != nullptr);
  StopObstacles obstacles;
  if (IsResponsive(*report) && (report->is_starting || report->is_catching_up)) {
    obstacles.push_back(
        {ObstacleKind::kCatchingUp, report->node.tcp_address + " is still catching up"});
  }
  CheckShards(facts, *report, &obstacles);
  CheckJobs(facts, *report, &obstacles);
  CheckQueuesOf(facts.census, *report, /*are_targets_responsive=*/false, &obstacles);
  if (facts.census.nodes.size() > 1) CheckStatistics(facts, &obstacles);
  return obstacles;
}

StopObstacles CheckOwnQueues(const CensusReport& census, NodeId node) {
  StopObstacles obstacles;
  if (const DataNodeReport* report = census.Find(node)) {
    CheckQueuesOf(census, *report, /*are_targets_responsive=*/true, &obstacles);
  }
  return obstacles;
}

StopObstacles CheckServerStop(const std::vector<VoterFact>& voters, NodeId node) {
  const std::size_t quorum = voters.size() / 2 + 1;
  std::size_t remaining = 0;
  std::vector<std::string> causes;
  for (const VoterFact& voter : voters) {
    if (voter.node == node) continue;
    if (voter.is_dependable()) {
      ++remaining;
    } else {
      causes.push_back(voter.http_address +
                       (voter.is_in_maintenance ? " is in maintenance" : " is down or behind"));
    }
  }
  if (remaining >= quorum) return {};
  const bool has_few_voters = remaining + causes.size() < quorum;
  return {{has_few_voters ? ObstacleKind::kFewVoters : ObstacleKind::kQuorum,
           "the meta servers would lose their quorum, so no database or shard group could be "
           "created: " +
               (has_few_voters ? "the cluster has only " + FormatCount(voters.size(), "voter")
                               : FormatList(causes))}};
}

}  // namespace almanac::server
