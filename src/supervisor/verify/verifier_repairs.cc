// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of the verifier that turns findings into repairs: automatic ones, and those of `heal`.
#include <algorithm>
#include <utility>

#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/verify/verifier.h"

namespace almanac::supervisor {
namespace {

/// How long `heal` compares shards while it plans. Its job compares those that remain.
constexpr std::chrono::seconds kHealComparisonTime{8};
/// Limits the size of one log entry. Background comparisons record the remaining verdicts.
constexpr std::size_t kHealVerdictsMax = 2000;
/// 10 minutes by default between two automatic repairs of one shard.
constexpr int kTicksBetweenRepairs = 60;

bool IsInAnyOf(const std::set<std::string>& databases, const model::Cluster& cluster, ShardId id) {
  const model::ShardView shard =
      databases.empty() ? model::ShardView() : model::FindShard(cluster, id);
  return shard && databases.contains(shard.database->name);
}

double Fullness(const ReplicaCheck& check) {
  return static_cast<double>(check.smallest() + 1) / static_cast<double>(check.largest() + 1);
}

}  // namespace

std::vector<model::ShardTask> Verifier::DueRepairs(const CensusReport& report) const {
  std::vector<model::ShardTask> tasks;
  if (config_.auto_repair != true) return tasks;
  const auto cluster = env_.store.cluster();
  const auto busy = model::BusyShards(model::JobsOf(*cluster));
  const Instant recently = env_.clock.Now() - tick_ * kTicksBetweenRepairs;
  const fitness::Judge judge(fitness::Evidence{report, *cluster, env_.clock.WallNow()});
  const auto is_unfit = [](const fitness::JudgedCopy& copy) {
    return !IsFit(copy.conditions, fitness::Purpose::kAutoRepair);
  };
  model::ObservationsOf(*cluster).verdicts.ForEach([&](ShardId id, const model::ShardVerdict& of) {
    const bool has_flaw = !of.incomplete.empty() || !of.unindexed.empty();
    if (!has_flaw || busy.contains(id) || tasks.size() == model::kTasksPerJobMax) return;
    const auto repaired = repaired_at_.find(id);
    const model::ShardView shard = model::FindShard(*cluster, id);
    if ((repaired != repaired_at_.end() && repaired->second > recently) || !shard ||
        !shard.is_live || std::ranges::any_of(judge.OfShard(id).copies, is_unfit)) {
      return;
    }
    model::ShardTask task{
        .shard = id,
        .kind = model::TaskKind::kRepair,
        .reason = of.incomplete.empty() ? "an index lacks series" : "a replica is incomplete"};
    for (const model::ShardOwner& owner : *shard.owners) {
      task.bytes = std::max(task.bytes, report.BytesOf(owner.node_id, id).value_or(0));
    }
    tasks.push_back(std::move(task));
  });
  if (tasks.empty()) return tasks;
  const std::set<std::string> deleting = env_.deletes.FindDeleting(env_.clock.Now());
  std::erase_if(tasks, [&](const auto& task) { return IsInAnyOf(deleting, *cluster, task.shard); });
  return tasks;
}

void Verifier::Repair(std::vector<model::ShardTask> tasks, LogIndex disks_as_of) {
  const Instant now = env_.clock.Now();
  std::erase_if(repaired_at_, [&](const auto& entry) {
    return now - entry.second > tick_ * kTicksBetweenRepairs;
  });
  for (const model::ShardTask& task : tasks) repaired_at_[task.shard] = now;
  Commit(model::StartJob{.kind = model::JobKind::kRepair,
                         .description = "automatic repair",
                         .tasks = std::move(tasks),
                         .disks_as_of = disks_as_of});
}

void Verifier::MarkFlaws(const model::Cluster& cluster, const CensusReport& report,
                         placement::Layout* layout) {
  std::stop_token stop;
  {
    const std::lock_guard lock(mutex_);
    if (!stop_.stop_requested()) heal_stop_ = {};
    heal_deadline_ = env_.clock.Now() + kHealComparisonTime;
    stop = heal_stop_.get_token();
  }
  std::map<ShardId, std::optional<model::ShardVerdict>> compared;
  model::RecordVerdicts clean;
  std::vector<ReplicaCheck> changed = ChangedShards(cluster, report);
  const Instant began = env_.clock.Now();
  std::set<std::string> deleting = env_.deletes.FindDeleting(began);
  std::erase_if(changed,
                [&](const auto& check) { return deleting.contains(check.shard.database); });
  std::ranges::stable_sort(changed, {}, Fullness);
  for (ReplicaCheck& check : changed) {
    std::optional<model::ShardVerdict>& verdict = compared[check.shard.id];
    if (stop.stop_requested()) continue;
    check.urgency = CheckUrgency::kSuspect;
    verdict = Compare(std::move(check), env_.unpaced, stop).verdict;
    if (verdict && verdict->is_clean() && clean.verdicts.size() < kHealVerdictsMax) {
      clean.verdicts.push_back(*verdict);
    }
  }
  if (is_enabled() && !clean.verdicts.empty()) Commit(clean);
  if (!changed.empty()) deleting = env_.deletes.FindDeleting(began);
  for (placement::Shard& shard : layout->shards) {
    if (IsInAnyOf(deleting, cluster, shard.id)) continue;
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard.id);
    if (const auto fresh = compared.find(shard.id); fresh != compared.end()) {
      const std::optional<model::ShardVerdict>& result = fresh->second;
      shard.is_uncompared = !result || !result->problem.empty();
      if (result) verdict = &*result;
    }
    if (verdict == nullptr) continue;
    for (placement::Replica& replica : shard.owners) {
      const NodeId node = layout->nodes[replica.node].id;
      const bool lacks_values =
          std::ranges::contains(verdict->incomplete, node, &model::IncompleteCopy::node);
      replica.is_only_unindexed =
          !lacks_values &&
          std::ranges::contains(verdict->unindexed, node, &model::IncompleteCopy::node);
      replica.is_incomplete = lacks_values || replica.is_only_unindexed;
    }
  }
}

}  // namespace almanac::supervisor
