// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/fit_shards.h"

#include <algorithm>
#include <set>

#include "model/conditions/doubts.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::supervisor::fitness {
namespace {

/// The shards whose newest comparison or repair by a job has not found or left them equal.
/// Verification may not have recorded that as a verdict yet, or may be off.
std::set<ShardId> ShardsLeftUnequalByJobs(const model::Cluster& cluster) {
  using model::TaskKind;
  using model::TaskResult;
  std::set<ShardId> unequal;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->tasks.ForEach([&](const auto& task) {
      if (task->kind != TaskKind::kCompare && task->kind != TaskKind::kRepair) return;
      if (task->result == TaskResult::kDiffers || model::IsFailure(task->result) ||
          task->differing_values > 0) {
        unequal.insert(task->shard);
      } else if (task->result == TaskResult::kDone && job->absent.empty()) {
        unequal.erase(task->shard);
      }
    });
  }
  return unequal;
}

}  // namespace

std::vector<ShardId> FitShards(const Judge& judge) {
  const model::Cluster& cluster = judge.cluster();
  std::set<ShardId> excluded = ShardsLeftUnequalByJobs(cluster);
  for (const auto& [shard, job] : model::BusyShards(model::JobsOf(cluster))) excluded.insert(shard);
  for (const ShardId shard : LostShards(cluster)) excluded.insert(shard);
  std::vector<ShardId> fit;
  ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard.id);
    if (shard.owners.size() < 2 || excluded.contains(shard.id) ||
        (verdict != nullptr && !verdict->is_clean()) ||
        model::DoubtsAsOf(cluster, shard.id) != LogIndex()) {
      return;
    }
    const JudgedShard judged = judge.OfShard(shard);
    if (judged.copies.size() == shard.owners.size() &&
        std::ranges::all_of(judged.copies, [](const JudgedCopy& copy) {
          return IsFit(copy.conditions, Purpose::kSoleBackup);
        })) {
      fit.push_back(shard.id);
    }
  });
  return fit;
}

}  // namespace almanac::supervisor::fitness
