// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of the verifier that commits verdicts and notes.
#include <algorithm>
#include <map>
#include <utility>

#include "base/log.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/job_history.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/verify/verifier.h"

namespace almanac::supervisor {
namespace {

bool IsSameFinding(const model::ShardVerdict* old, const model::ShardVerdict& now) {
  return old != nullptr && old->problem.empty() == now.problem.empty() &&
         (old->conflicts == 0) == (now.conflicts == 0) &&
         std::ranges::equal(old->incomplete, now.incomplete, {}, &model::IncompleteCopy::node,
                            &model::IncompleteCopy::node) &&
         std::ranges::equal(old->unindexed, now.unindexed, {}, &model::IncompleteCopy::node,
                            &model::IncompleteCopy::node);
}

/// Removes from the verdict the differences that queued hinted handoff can explain. Returns nothing
/// if no difference remains.
std::optional<model::ShardVerdict> WithoutQueuedDifferences(
    const ReplicaCheck& check, model::ShardVerdict verdict,
    const std::set<std::pair<ShardId, NodeId>>& queued) {
  for (const CheckedOwner& owner : check.owners) {
    if (!owner.has_queue && !queued.contains({verdict.shard, owner.id})) continue;
    std::erase_if(verdict.incomplete, [&](const auto& copy) { return copy.node == owner.id; });
    verdict.conflicts = 0;
    verdict.listings = 0;  // Matches no listing, so the shard is compared again.
  }
  return verdict.is_clean() ? std::nullopt : std::optional(std::move(verdict));
}

/// Whether the comparison may have read another disk than it was planned for. One such verdict
/// would make Apply() reject the whole batch.
bool MayHaveReadOtherDisk(const ReplicaCheck& check, const model::Cluster& cluster,
                          const CensusReport& report) {
  return model::FindChangedDisk(cluster, {.shard = check.shard.id}, check.disks_as_of) !=
             NodeId() ||
         std::ranges::any_of(check.owners, [&](const CheckedOwner& owner) {
           const DataNodeReport* node = report.Find(owner.id);
           return node != nullptr && (node->is_starting || HasUnrecordedDisk(cluster, *node));
         });
}

/// For each shard, the newest job after `since` that may have changed its copies.
std::map<ShardId, model::JobId> LastChangingJobs(const model::Cluster& cluster,
                                                 model::JobId since) {
  std::map<ShardId, model::JobId> last;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->id <= since) continue;
    job->tasks.ForEach([&](const auto& task) {
      if (task->kind != model::TaskKind::kCompare) last[task->shard] = job->id;
    });
  }
  return last;
}

/// The shards with a clean verdict that the census has reviewed, and that has left a doubt open.
std::set<ShardId> ShardsWithOutdatedVerdicts(const model::Cluster& cluster,
                                             const CensusReport& report) {
  std::set<ShardId> shards;
  if (!report.review) return shards;
  for (const model::CopyState& state : report.review->doubted) {
    const auto* reviewed = model::ObservationsOf(*report.cluster).verdicts.Find(state.shard);
    const auto* current = model::ObservationsOf(cluster).verdicts.Find(state.shard);
    if (AwaitsComparison(state) && reviewed != nullptr && current != nullptr &&
        *reviewed == *current && current->is_clean()) {
      shards.insert(state.shard);
    }
  }
  return shards;
}

void LogFinding(const model::ShardVerdict& verdict) {
  const std::uint64_t shard = verdict.shard.value();
  for (const model::IncompleteCopy& copy : verdict.incomplete) {
    log::Warn("A replica is incomplete",
              {{"shard", shard}, {"node", copy.node.value()}, {"missing_at_least", copy.missing}});
  }
  for (const model::IncompleteCopy& copy : verdict.unindexed) {
    log::Warn("The index of a replica lacks series",
              {{"shard", shard}, {"node", copy.node.value()}, {"series_at_least", copy.missing}});
  }
  if (verdict.conflicts > 0) {
    log::Warn("Replicas hold different values", {{"shard", shard}, {"points", verdict.conflicts}});
  }
  if (!verdict.problem.empty()) {
    log::Warn("Replicas cannot be compared", {{"shard", shard}, {"error", verdict.problem}});
  }
}

}  // namespace

void Verifier::Record(TermState& term, const std::vector<Finished>& finished) {
  std::set<std::pair<ShardId, NodeId>> queued;
  std::set<std::string> deleting;
  const auto finding = std::ranges::find_if(
      finished.rbegin(), finished.rend(),
      [](const Finished& one) { return one.verdict && !one.verdict->is_clean(); });
  // A node whose queues cannot be read counts as having none. Otherwise it would suppress every
  // finding; besides, a value that waits in its queue really is missing from the replica.
  if (finding != finished.rend()) {
    queued = RefreshStatistics(term, finding->ended, /*is_urgent=*/true)->QueuedCopies();
    deleting =
        env_.deletes.FindDeleting(std::ranges::min_element(finished, {}, &Finished::began)->began);
  }
  const auto cluster = env_.store.cluster();
  // A whole repair can fit between a comparison and this round.
  model::JobId since = model::JobsOf(*cluster).last_id;
  for (const Finished& one : finished) since = std::min(since, one.check.last_job);
  const auto jobs = LastChangingJobs(*cluster, since);
  const auto busy = model::BusyShards(model::JobsOf(*cluster));
  model::RecordVerdicts command;
  for (const Finished& one : finished) {
    const ShardId shard = one.check.shard.id;
    std::optional<model::ShardVerdict> result = one.verdict;
    if (result && MayHaveReadOtherDisk(one.check, *cluster, *env_.census.report())) result.reset();
    if (result && !result->is_clean()) {
      const bool is_changing = busy.contains(shard) ||
                               (jobs.contains(shard) && jobs.at(shard) > one.check.last_job) ||
                               deleting.contains(one.check.shard.database);
      result = is_changing ? std::nullopt : WithoutQueuedDifferences(one.check, *result, queued);
    }
    const model::ShardVerdict* verdict = result ? &*result : nullptr;
    if (!term.schedule.Conclude(one.check, verdict, one.ended) || verdict == nullptr) continue;
    if (!IsSameFinding(model::ObservationsOf(*cluster).verdicts.Find(shard), *verdict)) {
      LogFinding(*verdict);
    }
    command.verdicts.push_back(*verdict);
    if (command.verdicts.size() == kVerdictsPerEntry) Commit(std::exchange(command, {}));
  }
  if (!command.verdicts.empty()) Commit(command);
}

// Returns the shards in which a newly ended `entropy show` job found a fault that no verdict
// records. Only such a job finds damage that leaves a listing unchanged, or a small loss in a shard
// that takes writes. The same holds for a conflict that only the result of a job records.
std::set<ShardId> Verifier::ShardsWithUnrecordedFaults(TermState& term,
                                                       const model::Cluster& cluster,
                                                       const CensusReport& report) {
  std::set<ShardId> shards;
  const std::set<model::JobId> examined = std::exchange(term.examined, {});
  bool has_new_results = false;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (!model::HasEnded(job->state)) continue;
    term.examined.insert(job->id);
    if (examined.contains(job->id)) continue;
    has_new_results = true;
    if (job->kind != model::JobKind::kCompare) continue;
    job->tasks.ForEach([&](const auto& task) {
      using enum model::TaskResult;
      if (task->result != kDiffers && task->result != kRefused) return;
      const model::ShardVerdict* verdict =
          model::ObservationsOf(cluster).verdicts.Find(task->shard);
      const model::ShardView shard = model::FindShard(cluster, task->shard);
      const bool is_news =
          verdict == nullptr || (verdict->is_clean() && verdict->compared_at < job->advanced_at);
      if (!shard || !is_news) return;
      // An absent owner explains a refusal, but not a difference.
      if (task->result == kDiffers ||
          report.HashOfListings({task->shard, shard.owners->list(), {}})) {
        shards.insert(task->shard);
      }
    });
  }
  if (!has_new_results) return shards;
  for (const ShardId shard : ShardsLeftInConflict(cluster)) {
    // A verdict with a finding must stay, because it may be all that marks a copy as incomplete.
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard);
    if (verdict == nullptr || verdict->is_clean()) shards.insert(shard);
  }
  return shards;
}

void Verifier::ForgetVerdicts(TermState& term, const CensusReport& report) {
  const auto cluster = env_.store.cluster();
  const std::set<ShardId> contradicted = ShardsWithUnrecordedFaults(term, *cluster, report);
  for (const ShardId shard : contradicted) term.schedule.Suspect(shard);
  model::RecordVerdicts command;
  const auto commit = [&] {
    // If the commit fails, the next round must read the same jobs again.
    if (!Commit(std::exchange(command, {}))) term.examined.clear();
  };
  const std::set<ShardId> outdated = ShardsWithOutdatedVerdicts(*cluster, report);
  model::ObservationsOf(*cluster).verdicts.ForEach([&](ShardId id, const model::ShardVerdict&) {
    const bool is_outdated = outdated.contains(id);
    const model::ShardView shard = model::FindShard(*cluster, id);
    const bool is_needed = is_enabled() && shard && shard.is_live && shard.owners->size() > 1;
    if (!is_needed || is_outdated || contradicted.contains(id)) command.forgotten.push_back(id);
    if (command.forgotten.size() == kVerdictsPerEntry) commit();
  });
  if (!command.forgotten.empty()) commit();
}

}  // namespace almanac::supervisor
