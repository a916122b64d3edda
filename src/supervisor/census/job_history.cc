// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/job_history.h"

#include <algorithm>

#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"

namespace almanac::supervisor {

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
          shard.owners->size() < shard.policy->replica_n) {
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
      const model::ShardView shard = model::FindShard(cluster, task->shard);
      const auto is_owner = [&](NodeId node) { return shard.owners->Contains(node); };
      if (shard && std::ranges::none_of(job->absent, is_owner)) last[task->shard] = job.get();
    });
  }
  return last;
}

std::set<ShardId> ShardsLeftInConflict(const model::Cluster& cluster) {
  using enum model::TaskKind;
  std::set<ShardId> shards;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->tasks.ForEach([&](const auto& task) {
      const model::TaskKind kind = task->kind;
      // A move takes the conflicting values along, and the other two concern no owner's copy.
      if (task->result != model::TaskResult::kDone || kind == kMove || kind == kRetire ||
          kind == kErase) {
        return;
      }
      // A repair with a destination has replaced that copy as a whole.
      if (kind == kRepair && task->differing_values > 0 && task->destination == NodeId()) {
        shards.insert(task->shard);
      } else {
        shards.erase(task->shard);
      }
    });
  }
  const auto& verdicts = model::ObservationsOf(cluster).verdicts;
  std::erase_if(shards, [&](ShardId shard) { return verdicts.Find(shard) != nullptr; });
  return shards;
}

}  // namespace almanac::supervisor
