// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/refill_plan.h"

#include <algorithm>
#include <set>

#include "model/copy_records.h"
#include "model/lookups.h"
#include "model/observations.h"
#include "server/shards/steps/next_action.h"

namespace almanac::server {
namespace {

/// All tasks of a refill run at once, and the driver visits each of them in every tick.
constexpr std::size_t kRefillTasksMax = 2000;
constexpr std::chrono::seconds kDonorListingAgeMax{40};

template <typename Visit>
void ForEachRefillTask(const model::Cluster& cluster, const Visit& visit) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->tasks.empty() || !IsRefillOfLostCopy(*job->tasks.at(0))) continue;
    job->tasks.ForEach([&](const auto& task) { visit(*job, *task); });
  }
}

/// Whether the node's newest listing has succeeded, is of its present process, and began after
/// `since`.
bool IsListedSince(const LossFacts& facts, NodeId id, Instant since) {
  const DataNodeReport* node = facts.census.Find(id);
  if (node == nullptr || !node->is_listed()) return false;
  const auto restart = facts.restarts.find(id);
  if (restart != facts.restarts.end()) since = std::max(since, restart->second);
  return node->listing->asked_at >= since;
}

/// Picks the owner with the largest sound copy as the source, or 0 if no owner qualifies.
model::ShardTask RefillTask(const LossFacts& facts, const LostCopies::Suspects& suspects,
                            ShardId shard, NodeId node) {
  model::ShardTask task{.shard = shard,
                        .kind = model::TaskKind::kRepair,
                        .destination = node,
                        .replaced = node,
                        .reason = "the node has lost its copy"};
  const model::ShardVerdict* verdict = model::ObservationsOf(facts.cluster).verdicts.Find(shard);
  for (const model::ShardOwner& owner : *model::FindShard(facts.cluster, shard).owners) {
    const NodeId id = owner.node_id;
    const std::uint64_t bytes = facts.census.BytesOf(id, shard).value_or(0);
    const bool is_faulted =
        verdict != nullptr &&
        (!verdict->problem.empty() ||
         std::ranges::count(verdict->incomplete, id, &model::IncompleteCopy::node) > 0);
    if (id != node && bytes > task.bytes && !is_faulted && !suspects.contains({shard, id}) &&
        IsListedSince(facts, id, facts.now - kDonorListingAgeMax)) {
      task.source = id;
      task.bytes = bytes;
    }
  }
  return task;
}

}  // namespace

model::StartJob PlanRefills(const LossFacts& facts, const LostCopies::Suspects& suspects) {
  model::StartJob job{.kind = model::JobKind::kHeal, .description = "automatic refill"};
  if (facts.cluster.feature_level() < model::FeatureLevel::kShardNotes) return job;
  std::set<std::pair<ShardId, NodeId>> due;
  ForEachRefillTask(facts.cluster, [&](const model::ShardJob&, const model::ShardTask& task) {
    due.erase({task.shard, task.destination});
    const model::ShardView shard = model::FindShard(facts.cluster, task.shard);
    if (task.result == model::TaskResult::kNodeFailed && shard && shard.is_live &&
        (shard.owners->Contains(task.destination) ||
         shard.owners->size() < shard.policy->replica_n)) {
      due.emplace(task.shard, task.destination);
    }
  });
  for (const auto& [copy, suspect] : suspects) {
    // A running node gives up a copy only on request. If the shard still exists, another node has
    // missed that DROP, and a refill would bring deleted points back.
    if (suspect.is_after_restart) due.insert(copy);
  }
  if (due.empty()) return job;
  auto busy = model::BusyShards(model::JobsOf(facts.cluster));
  for (const auto& [shard, node] : due) {
    if (job.tasks.size() == kRefillTasksMax) break;
    if (busy.contains(shard) || !IsListedSince(facts, node, Instant::min())) continue;
    model::ShardTask task = RefillTask(facts, suspects, shard, node);
    if (task.source != NodeId()) job.tasks.push_back(std::move(task));
  }
  for (const DataNodeReport& node : facts.census.nodes) {
    if (node.state == DataNodeState::kDown) job.absent.push_back(node.node.id);
  }
  return job;
}

model::ForgetCopies OutdatedRefillRecords(const LossFacts& facts) {
  model::ForgetCopies forget;
  ForEachRefillTask(facts.cluster, [&](const model::ShardJob& job, const model::ShardTask& task) {
    const model::CopyRecord* record =
        model::CopyRecordsOf(facts.cluster).Find(task.shard, task.destination);
    if (record == nullptr || task.result == model::TaskResult::kDone ||
        record->recorded_at < job.started_at || record->recorded_at > job.advanced_at) {
      return;
    }
    const DataNodeReport* node = facts.census.Find(task.destination);
    const auto restart = facts.restarts.find(task.destination);
    const Duration age(facts.wall_now.unix_nanos - record->recorded_at);
    const bool has_stopped = (node != nullptr && node->state == DataNodeState::kDown) ||
                             (restart != facts.restarts.end() && facts.now - restart->second < age);
    const bool has_ended = task.step == model::TaskStep::kFinished;
    if (has_stopped || (has_ended && record->origin == model::CopyOrigin::kFormerOwner)) {
      forget.records.push_back(*record);
    }
  });
  return forget;
}

}  // namespace almanac::server
