// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/job_history.h"

#include <algorithm>

#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"

namespace almanac::supervisor {
namespace {

/// Whether the job has left out a node that owns the shard, or the shard is gone.
bool HasOmittedOwner(const model::Cluster& cluster, const model::ShardJob& job, ShardId id) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return !shard ||
         std::ranges::any_of(job.absent, [&](NodeId node) { return shard.owners->Contains(node); });
}

/// False if the comparison has failed, or if queued writes have made the verifier drop its count.
bool CountsConflicts(const model::ShardVerdict& verdict) {
  return verdict.is_clean() || (verdict.problem.empty() && verdict.listings != 0);
}

}  // namespace

std::set<std::pair<ShardId, NodeId>> FailedRefills(const model::Cluster& cluster) {
  std::set<std::pair<ShardId, NodeId>> failed;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->kind != model::JobKind::kHeal || (failed.empty() && job->progress().failed == 0)) {
      continue;
    }
    job->tasks.ForEach([&](const auto& task) {
      failed.erase({task->shard, task->destination});
      if (task->kind != model::TaskKind::kRefill || task->result != model::TaskResult::kNodeFailed)
        return;
      const model::ShardView shard = model::FindShard(cluster, task->shard);
      if (shard && shard.is_live && !shard.owners->Contains(task->destination) &&
          shard.owners->size() < model::ReplicasOf(cluster, *shard.database, *shard.policy)) {
        failed.emplace(task->shard, task->destination);
      }
    });
  }
  return failed;
}

std::map<NodeId, std::size_t> CountOpenRefills(const model::Cluster& cluster) {
  std::map<NodeId, std::size_t> counts;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->kind != model::JobKind::kHeal) continue;
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.kind == model::TaskKind::kRefill) ++counts[task.destination];
      return false;
    });
  }
  for (const auto& [shard, node] : FailedRefills(cluster)) ++counts[node];
  return counts;
}

std::set<std::pair<ShardId, NodeId>> CopiesFilledSince(const model::Cluster& cluster,
                                                       std::int64_t time) {
  std::set<std::pair<ShardId, NodeId>> copies;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (model::HasEnded(job->state) && job->advanced_at < time) continue;
    job->tasks.ForEach([&](const auto& task) {
      if (task->destination != NodeId()) copies.emplace(task->shard, task->destination);
    });
  }
  return copies;
}

std::map<ShardId, const model::ShardJob*> LastRepairs(const model::Cluster& cluster) {
  using model::JobKind;
  using model::TaskKind;
  std::map<ShardId, const model::ShardJob*> last;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    const JobKind kind = job->kind;
    if (kind != JobKind::kRepair && kind != JobKind::kCompare && kind != JobKind::kHeal) continue;
    job->tasks.ForEach([&](const auto& task) {
      const bool merges_owners =
          task->kind == TaskKind::kRepair || task->kind == TaskKind::kCompare;
      if (!merges_owners || task->result != model::TaskResult::kDone) {
        return;
      }
      if (!HasOmittedOwner(cluster, *job, task->shard)) last[task->shard] = job.get();
    });
  }
  return last;
}

std::set<ShardId> ShardsLeftInConflict(const model::Cluster& cluster) {
  using enum model::TaskKind;
  // A verdict from this time on is newer than the finding. A repair drops the older verdicts.
  std::map<ShardId, std::int64_t> found_at;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->tasks.ForEach([&](const auto& task) {
      const model::TaskKind kind = task->kind;
      const bool has_compared = kind == kCompare || kind == kRepair;
      const bool has_result = task->result == model::TaskResult::kDone ||
                              (has_compared && task->result == model::TaskResult::kDiffers);
      // A move takes the conflicting values along, and the other two concern no owner's copy.
      if (!has_result || kind == kMove || kind == kRetire || kind == kErase) return;
      // A repair with a destination has replaced that copy as a whole.
      if (has_compared && task->differing_values > 0 && task->destination == NodeId()) {
        found_at[task->shard] = kind == kCompare ? job->advanced_at : 0;
      } else if (!has_compared || !HasOmittedOwner(cluster, *job, task->shard)) {
        found_at.erase(task->shard);
      }
    });
  }
  std::set<ShardId> shards;
  for (const auto& [shard, time] : found_at) {
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard);
    const bool is_superseded =
        verdict != nullptr && verdict->compared_at >= time && CountsConflicts(*verdict);
    if (!is_superseded && model::FindShard(cluster, shard)) shards.insert(shard);
  }
  return shards;
}

}  // namespace almanac::supervisor
