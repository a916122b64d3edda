// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/stop_check.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/jobs/backup_comparison.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "supervisor/fitness/claims.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server {
namespace {

using enum supervisor::fitness::Condition;
using supervisor::fitness::Judge;

/// The most shards, databases or nodes that one list names.
constexpr std::size_t kObstacleItemsMax = 5;
/// Any node may hold a queue for any other, so these bar the stop of every node.
constexpr supervisor::fitness::Conditions kUnreadQueues = {kQueuesUnknown, kQueuesHidden};
/// A node whose writes fail needs a restart, and no repair can run before it. So what the same
/// fault has done to the other owners must not keep it from stopping.
constexpr supervisor::fitness::Conditions kTracesOfFailedWrites = {
    kWritesFailing, kWritesBlocked, kWritesMissed, kHandoffDropped, kBehind, kQueued};

/// A log that has failed once stays broken until the restart, also while no write shows that.
bool NeedsRestartForWrites(const Judge& judge, NodeId node) {
  const supervisor::DataNodeReport* report = judge.census().Find(node);
  return judge.OfNode(node).Has(kWritesFailing) ||
         (report != nullptr && report->activity &&
          std::ranges::any_of(report->activity->statistics.shards,
                              [](const auto& shard) { return shard.second.log_errors > 0; }));
}

void CheckStatistics(const Judge& judge, StopObstacles* out) {
  for (const supervisor::DataNodeReport& node : judge.census().nodes) {
    const auto bar = FindBarringCondition(judge.OfNode(node.node.id).Among(kUnreadQueues),
                                          supervisor::fitness::Purpose::kStop);
    if (!bar) continue;
    const std::string& address = node.node.tcp_address;
    out->push_back({ObstacleKind::kNoEvidence,
                    Describe(*bar, address) + (node.activity_problem.empty() ? "" : ": ") +
                        node.activity_problem + "; " +
                        (node.has_too_many_statistics ? std::string(supervisor::kFewerShardsAdvice)
                                                      : Remedy(*bar, address, {})),
                    /*is_permanent=*/bar == kQueuesHidden});
  }
}

void CheckShards(const Judge& judge, const model::Node& node, StopObstacles* out) {
  supervisor::fitness::DependentShards dependent_shards(judge);
  std::vector<ShardId> unhealed;
  std::vector<ShardId> unreplicated;
  std::set<std::string> databases;
  std::set<std::string> claimed;
  const bool fails_writes = NeedsRestartForWrites(judge, node.id);
  const auto check = [&](const model::Database& database, const model::RetentionPolicy& policy,
                         const model::Shard& shard) {
    if (!shard.owners.Contains(node.id)) return;
    supervisor::fitness::JudgedShard judged = judge.OfShard(shard);
    if (judged.Find(node.id)->conditions.Has(kClaimed)) claimed.insert(database.name);
    judged.RemoveCopiesOn(node);
    if (fails_writes) {
      for (auto& copy : judged.copies)
        copy.conditions = copy.conditions.Without(kTracesOfFailedWrites);
    }
    if (!judged.copies.empty()) {
      dependent_shards.Check(judged, supervisor::fitness::Purpose::kStandIn);
    } else if (model::ReplicasOf(judge.cluster(), database, policy) > 1 &&
               judge.census().nodes.size() > 1) {
      unhealed.push_back(shard.id);
    } else {
      unreplicated.push_back(shard.id);
      databases.insert(database.name);
    }
  };
  supervisor::ForEachKeptShard(judge.cluster(), check);
  const std::string outcome = " would have no complete replica";
  for (std::string& text : dependent_shards.Explain("", outcome)) {
    out->push_back({ObstacleKind::kLastReplica, std::move(text)});
  }
  if (!unhealed.empty()) {
    out->push_back({ObstacleKind::kLastReplica, NameList("shard", unhealed, kObstacleItemsMax) +
                                                    outcome + ": it is the only owner; run heal"});
  }
  if (!claimed.empty()) {
    out->push_back({ObstacleKind::kJob, NameList("database", claimed, kObstacleItemsMax) + ": " +
                                            Describe(kClaimed, node.tcp_address)});
  }
  if (unreplicated.empty()) return;
  out->push_back({ObstacleKind::kUnreplicated,
                  NameList("shard", unreplicated, kObstacleItemsMax) + " of " +
                      NameList("database", databases, kObstacleItemsMax) +
                      " cannot be read or written while the only owner, " + node.tcp_address +
                      ", is down",
                  /*is_permanent=*/true});
}

/// A task reads or merges every owner's copy, so it depends on owners that it does not name.
bool TaskNeedsNode(const model::Cluster& cluster, const model::ShardTask& task, NodeId node) {
  if (task.source == node || task.destination == node) return true;
  const model::ShardView shard = model::FindShard(cluster, task.shard);
  return shard && shard.owners->Contains(node);
}

void CheckJobs(const Judge& judge, const model::Node& node, StopObstacles* out) {
  for (const model::Ref<model::ShardJob>& job : model::JobsOf(judge.cluster()).jobs) {
    if (model::IsBackupComparison(*job) || !JobNeedsNode(judge.cluster(), *job, node.id)) continue;
    out->push_back({ObstacleKind::kJob, "job " + std::to_string(job->id.value()) + " (" +
                                            std::string(model::Name(job->kind)) + ", " +
                                            std::string(model::Name(job->state)) + ") depends on " +
                                            node.tcp_address});
  }
  for (const std::uint64_t id :
       supervisor::fitness::RestoresLoadingNode(judge.cluster(), node.id, judge.now())) {
    out->push_back(
        {ObstacleKind::kJob, "restore " + std::to_string(id) + " depends on " + node.tcp_address});
  }
}

/// Reports the node's pending handoff queues. `are_targets_responsive` selects those whose targets
/// respond, or those whose targets do not.
void CheckQueuesOf(const Judge& judge, const supervisor::DataNodeReport& node,
                   bool are_targets_responsive, StopObstacles* out) {
  const auto is_responsive = [&](NodeId id) { return !judge.OfNode(id).HasAny({kDown, kHung}); };
  if (!is_responsive(node.node.id) || !node.activity) return;
  std::set<std::string> targets;
  for (const auto& [id, shard] : node.activity->pending) {
    const supervisor::DataNodeReport* target = judge.census().Find(id);
    if (target == nullptr || is_responsive(id) != are_targets_responsive) continue;
    // Such a queue cannot be delivered before a restart, which it outlasts.
    if (NeedsRestartForWrites(judge, id) && NeedsRestartForWrites(judge, node.node.id)) continue;
    const model::ShardView found = model::FindShard(judge.cluster(), shard);
    if (!found || !supervisor::IsKept(*found.database, *found.group)) continue;
    targets.insert(target->node.tcp_address +
                   (are_targets_responsive ? "" : " (" + std::string(target->state_name()) + ")"));
  }
  if (targets.empty()) return;
  out->push_back({ObstacleKind::kOwnQueues, node.node.tcp_address + " holds queued points for " +
                                                AbridgeList(targets, kObstacleItemsMax)});
}

}  // namespace

std::string_view Name(ObstacleKind kind) {
  static constexpr std::array<std::string_view, 11> kNames = {
      "no-evidence", "catching-up",        "last-replica", "job",    "own-queues", "not-ready",
      "concurrent",  "continuous-queries", "unreplicated", "quorum", "few-voters"};
  return kNames.at(static_cast<std::size_t>(kind));
}

bool JobNeedsNode(const model::Cluster& cluster, const model::ShardJob& job, NodeId node) {
  if (model::HasEnded(job.state)) return false;
  bool needs_node = false;
  job.ForEachUnfinished([&](std::size_t /*position*/, const model::ShardTask& task) {
    needs_node = TaskNeedsNode(cluster, task, node);
    return needs_node;
  });
  return needs_node;
}

StopObstacles CheckDataNodeStop(const Judge& judge, NodeId node) {
  const supervisor::DataNodeReport* report = judge.census().Find(node);
  CHECK(report != nullptr);
  StopObstacles obstacles;
  std::string why = WhyUnfit(judge.OfNode(node), supervisor::fitness::Purpose::kOwnStop,
                             report->node.tcp_address);
  if (!why.empty()) obstacles.push_back({ObstacleKind::kCatchingUp, std::move(why)});
  CheckShards(judge, report->node, &obstacles);
  CheckJobs(judge, report->node, &obstacles);
  CheckQueuesOf(judge, *report, /*are_targets_responsive=*/false, &obstacles);
  if (judge.census().nodes.size() > 1) CheckStatistics(judge, &obstacles);
  return obstacles;
}

StopObstacles CheckOwnQueues(const Judge& judge, NodeId node) {
  StopObstacles obstacles;
  if (const supervisor::DataNodeReport* report = judge.census().Find(node)) {
    CheckQueuesOf(judge, *report, /*are_targets_responsive=*/true, &obstacles);
  }
  return obstacles;
}

std::size_t CountRemovableQueues(const supervisor::DataNodeReport& node) {
  if (node.state == supervisor::DataNodeState::kDown || node.is_hung || !node.activity) return 0;
  // A queue without traffic in this run has already outlasted a restart.
  return static_cast<std::size_t>(
      std::ranges::count_if(node.activity->statistics.handoff.queues, [](const auto& queue) {
        return queue.second.bytes_written + queue.second.succeeded + queue.second.failed > 0;
      }));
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
      causes.push_back(voter.maintenance.empty() ? voter.http_address + " is down or behind"
                                                 : voter.maintenance);
    }
  }
  if (remaining >= quorum) return {};
  const bool has_few_voters = remaining + causes.size() < quorum;
  return {{has_few_voters ? ObstacleKind::kFewVoters : ObstacleKind::kQuorum,
           "the meta servers would lose their quorum, so no database or shard group could be "
           "created: " +
               (has_few_voters ? "the cluster has only " + FormatCount(voters.size(), "voter")
                               : FormatList(causes, "; ") +
                                     "; wait until the other servers are back in service"),
           has_few_voters}};
}

}  // namespace almanac::server
