// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /fit-shards: the shards whose replicas the leader has no reason to think different.
// `backup -skip-compare` reads only one replica of those.
#include <algorithm>
#include <set>

#include <boost/json.hpp>

#include "model/conditions/doubts.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server::routes {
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

/// Only a node's statistics show that its copy has failed to store a write.
bool IsKnownToBeFit(const supervisor::fitness::JudgedCopy& copy) {
  using enum supervisor::fitness::Condition;
  return IsFit(copy.conditions, supervisor::fitness::Purpose::kStandIn) &&
         !copy.conditions.HasAny({kQueuesUnknown, kQueuesHidden, kOldDisk, kOtherDisk, kClaimed});
}

boost::json::array FitShardsJson(const supervisor::fitness::Judge& judge) {
  const model::Cluster& cluster = judge.cluster();
  std::set<ShardId> excluded = ShardsLeftUnequalByJobs(cluster);
  for (const auto& [shard, job] : model::BusyShards(model::JobsOf(cluster))) excluded.insert(shard);
  for (const ShardId shard : supervisor::LostShards(cluster)) excluded.insert(shard);
  boost::json::array fit;
  supervisor::ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard.id);
    if (shard.owners.size() < 2 || excluded.contains(shard.id) ||
        (verdict != nullptr && !verdict->is_clean()) ||
        model::DoubtsAsOf(cluster, shard.id) != LogIndex()) {
      return;
    }
    const supervisor::fitness::JudgedShard judged = judge.OfShard(shard);
    if (judged.copies.size() == shard.owners.size() &&
        std::ranges::all_of(judged.copies, IsKnownToBeFit)) {
      fit.emplace_back(shard.id.value());
    }
  });
  return fit;
}

}  // namespace

void ShowFitShards(const CallPtr& call) {
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  OnDataWorker(call, [call] {
    const ApiContext& context = call->context();
    supervisor::Census& census = context.data.census;
    // A backup must hold the points of its last seconds too, so earlier observations do not count.
    const Instant asked = context.clock.Now();
    const auto report = census.Refresh().and_then(
        [&](const auto&) { return census.RefreshActivity(asked, supervisor::Urgency::kAtOnce); });
    if (!report) return call->Fail(report.error());
    const auto cluster = context.store.view()->cluster;
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{**report, *cluster, context.clock.WallNow(), asked});
    call->Json(boost::json::serialize(boost::json::object{{"shards", FitShardsJson(judge)}}));
  });
}

}  // namespace almanac::server::routes
