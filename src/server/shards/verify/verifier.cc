// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/verifier.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/log.h"
#include "model/lookups.h"
#include "model/observations.h"
#include "model/shard_jobs.h"

namespace almanac::server {
namespace {

/// A node walks its handoff queues without a lock.
constexpr std::chrono::seconds kBetweenQueueListings{1};
constexpr std::size_t kVerdictsPerEntry = 2000;

bool IsSameFinding(const model::ShardVerdict* old, const model::ShardVerdict& now) {
  return old != nullptr && old->problem.empty() == now.problem.empty() &&
         (old->conflicts == 0) == (now.conflicts == 0) &&
         std::ranges::equal(old->incomplete, now.incomplete, {}, &model::IncompleteCopy::node,
                            &model::IncompleteCopy::node);
}

/// What remains of a finding when handoff explains the rest. Nothing if that is all of it.
std::optional<model::ShardVerdict> WithoutQueued(
    const ReplicaCheck& check, model::ShardVerdict verdict,
    const std::set<std::pair<ShardId, NodeId>>& queued) {
  for (const CheckedOwner& owner : check.owners) {
    if (!owner.has_queue && !queued.contains({verdict.shard, owner.id})) continue;
    std::erase_if(verdict.incomplete, [&](const auto& copy) { return copy.node == owner.id; });
    verdict.conflicts = 0;
    verdict.listings = 0;  // It is compared again.
  }
  return verdict.is_clean() ? std::nullopt : std::optional(std::move(verdict));
}

void LogFinding(const model::ShardVerdict& verdict) {
  const std::uint64_t shard = verdict.shard.value();
  for (const model::IncompleteCopy& copy : verdict.incomplete) {
    log::Warn("A replica is incomplete",
              {{"shard", shard}, {"node", copy.node.value()}, {"missing_at_least", copy.missing}});
  }
  if (verdict.conflicts > 0) {
    log::Warn("Replicas hold different values", {{"shard", shard}, {"points", verdict.conflicts}});
  }
  if (!verdict.problem.empty()) {
    log::Warn("Replicas cannot be compared", {{"shard", shard}, {"error", verdict.problem}});
  }
}

}  // namespace

Verifier::Verifier(ShardsConfig config, VerifierEnvironment environment)
    : config_(std::move(config)),
      env_(std::move(environment)),
      schedule_(config_.verify_interval.value_or(std::chrono::hours(1))),
      tick_(is_enabled() ? schedule_.tick() : std::chrono::seconds(10)),
      pool_("verify", 3, 3) {}

void Verifier::Tick() {
  const auto cluster = env_.store.cluster();
  const bool has_work = cluster->feature_level() >= model::RecordVerdicts::kLevel &&
                        cluster->public_state().max_shard_id != ShardId();
  const std::optional<Term> term = has_work ? env_.store.leading_term() : std::nullopt;
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  if (now >= heal_deadline_) heal_stop_.request_stop();
  if (stop_.stop_requested()) return;
  if (std::exchange(term_, term) != term) {
    std::exchange(term_stop_, {}).request_stop();
    for (Lane& lane : lanes_) lane.backlog.clear();
    handoff_faults_ = {};
    next_round_ = now + tick_;
  }
  if (!term || is_in_round_ || now < next_round_) return;
  next_round_ = now + tick_;
  is_in_round_ = pool_.Submit([this, current = *term] {
    Round(current);
    const std::lock_guard ending(mutex_);
    is_in_round_ = false;
  });
}

void Verifier::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_.request_stop();
    term_stop_.request_stop();
    heal_stop_.request_stop();
  }
  pool_.Stop();
}

void Verifier::Round(Term term) {
  if (std::exchange(scheduled_term_, term) != term) {
    schedule_ = CheckSchedule(config_.verify_interval.value_or(std::chrono::hours(1)));
  }
  std::vector<Finished> finished;
  {
    const std::lock_guard lock(mutex_);
    finished.swap(finished_);
  }
  const auto report = env_.report();
  ForgetVerdicts(*report);
  if (!is_enabled()) return;
  std::optional<Queues> queued;
  const auto queues = [&]() -> const Queues& {
    return queued ? *queued : queued.emplace(ListQueues(*report));
  };
  const bool has_finding = std::ranges::any_of(
      finished, [](const Finished& one) { return one.verdict && !one.verdict->is_clean(); });
  // Only another listing ends a fault of handoff.
  Record(finished, has_finding || !handoff_faults().empty() ? queues() : Queues());
  {
    const std::lock_guard lock(mutex_);
    for (const Finished& one : finished) in_work_.erase(one.check.shard.id);
  }
  if (std::vector<model::ShardTask> repairs = DueRepairs(*report); !repairs.empty()) {
    Repair(std::move(repairs));
  }
  const auto cluster = env_.store.cluster();
  std::vector<ReplicaCheck> changed = ChangedShards(*cluster, *report, env_.clock.WallNow());
  // The comparisons have flushed their shards.
  if (!changed.empty() || !finished.empty()) env_.hurry();
  std::vector<ReplicaCheck> due =
      schedule_.Due(std::move(changed), *cluster, *report, env_.clock.Now());
  for (ReplicaCheck& check : due) {
    for (CheckedOwner& owner : check.owners) {
      owner.has_queue = queues().contains({check.shard.id, owner.id});
    }
  }
  std::erase_if(due, [&](const ReplicaCheck& check) {
    return schedule_.Postpones(check,
                               model::ObservationsOf(*cluster).verdicts.Find(check.shard.id));
  });
  RecordHollow(due);
  Dispatch(std::move(due));
}

void Verifier::Record(const std::vector<Finished>& finished, const Queues& queued) {
  const auto cluster = env_.store.cluster();
  const auto busy = model::BusyShards(model::JobsOf(*cluster));
  model::RecordVerdicts command;
  for (const Finished& one : finished) {
    const ShardId shard = one.check.shard.id;
    std::optional<model::ShardVerdict> result = one.verdict;
    if (result && !result->is_clean()) {
      result = busy.contains(shard) ? std::nullopt : WithoutQueued(one.check, *result, queued);
    }
    const model::ShardVerdict* verdict = result ? &*result : nullptr;
    if (!schedule_.Conclude(one.check, verdict, one.began, one.ended) || verdict == nullptr)
      continue;
    if (!IsSameFinding(model::ObservationsOf(*cluster).verdicts.Find(shard), *verdict)) {
      LogFinding(*verdict);
    }
    command.verdicts.push_back(*verdict);
    if (command.verdicts.size() == kVerdictsPerEntry) Commit(std::exchange(command, {}));
  }
  if (!command.verdicts.empty()) Commit(command);
}

// Reading such a shard takes minutes. Its comparison then confirms or replaces this verdict.
void Verifier::RecordHollow(const std::vector<ReplicaCheck>& due) {
  const auto cluster = env_.store.cluster();
  model::RecordVerdicts command;
  for (const ReplicaCheck& check : due) {
    if (check.urgency != CheckUrgency::kSuspect) break;
    model::ShardVerdict verdict{.shard = check.shard.id,
                                .compared_at = env_.clock.WallNow().unix_nanos};
    for (const CheckedOwner& owner : check.owners) {
      if (!owner.has_queue && IsHollow(check, owner)) verdict.incomplete.push_back({owner.id, 0});
    }
    const model::ShardVerdict* old = model::ObservationsOf(*cluster).verdicts.Find(verdict.shard);
    if (verdict.is_clean() || (old != nullptr && !old->incomplete.empty())) continue;
    LogFinding(verdict);
    command.verdicts.push_back(std::move(verdict));
    if (command.verdicts.size() == kVerdictsPerEntry) break;
  }
  if (!command.verdicts.empty()) Commit(command);
}

// Damage can leave a listing unchanged. Then only a comparison on request finds it.
std::set<ShardId> Verifier::Contradicted(const model::Cluster& cluster,
                                         const CensusReport& report) {
  std::set<ShardId> shards;
  const std::set<model::JobId> examined = std::exchange(examined_, {});
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->kind != model::JobKind::kCompare || !model::HasEnded(job->state)) continue;
    examined_.insert(job->id);
    if (examined.contains(job->id)) continue;
    job->tasks.ForEach([&](const auto& task) {
      using enum model::TaskResult;
      if (task->result != kDiffers && task->result != kRefused) return;
      const model::ShardVerdict* verdict =
          model::ObservationsOf(cluster).verdicts.Find(task->shard);
      const model::ShardView shard = model::FindShard(cluster, task->shard);
      if (shard && verdict != nullptr && verdict->is_clean() &&
          verdict->compared_at < job->advanced_at &&
          report.ListingsOf({task->shard, shard.owners->list(), {}}) == verdict->listings) {
        shards.insert(task->shard);
      }
    });
  }
  return shards;
}

void Verifier::ForgetVerdicts(const CensusReport& report) {
  const auto cluster = env_.store.cluster();
  const std::set<ShardId> contradicted = Contradicted(*cluster, report);
  for (const ShardId shard : contradicted) schedule_.Suspect(shard);
  model::RecordVerdicts command;
  const auto commit = [&] {
    // The next round must find the same contradictions.
    if (!Commit(std::exchange(command, {}))) examined_.clear();
  };
  model::ObservationsOf(*cluster).verdicts.ForEach([&](ShardId id, const model::ShardVerdict&) {
    const model::ShardView shard = model::FindShard(*cluster, id);
    const bool is_needed = is_enabled() && shard && shard.is_live && shard.owners->size() > 1;
    if (!is_needed || contradicted.contains(id)) command.forgotten.push_back(id);
    if (command.forgotten.size() == kVerdictsPerEntry) commit();
  });
  if (!command.forgotten.empty()) commit();
}

bool Verifier::Commit(const model::Command& command) {
  const auto done = env_.store.Execute(command);
  if (!done && done.error().code != ErrorCode::kNotLeader && !stop_.stop_requested()) {
    log::Warn("Verification could not record its result; will retry",
              {{"error", done.error().message}});
  }
  return done.has_value();
}

void Verifier::Dispatch(std::vector<ReplicaCheck> due) {
  const std::lock_guard lock(mutex_);
  for (Lane& lane : lanes_) lane.backlog.clear();
  if (term_ != scheduled_term_) return;
  for (ReplicaCheck& check : due) {
    if (in_work_.contains(check.shard.id)) continue;
    lanes_.at(check.urgency == CheckUrgency::kSuspect ? 0 : 1).backlog.push_back(std::move(check));
  }
  for (Lane& lane : lanes_) {
    if (lane.is_running || lane.backlog.empty()) continue;
    lane.is_running = pool_.Submit([this, &lane] { Work(lane); });
  }
}

void Verifier::Work(Lane& lane) {
  std::unique_lock lock(mutex_);
  while (!lane.backlog.empty() && !stop_.stop_requested()) {
    ReplicaCheck check = std::move(lane.backlog.front());
    lane.backlog.pop_front();
    in_work_.insert(check.shard.id);
    const std::stop_token stop = term_stop_.get_token();
    lock.unlock();
    Finished finished = Compare(std::move(check), env_.paced, stop);
    lock.lock();
    finished_.push_back(std::move(finished));
  }
  lane.is_running = false;
  next_round_ = std::min(next_round_, env_.clock.Now() + kBetweenQueueListings);
}

Verifier::Finished Verifier::Compare(ReplicaCheck check, copies::ShardCopies& copies,
                                     const std::stop_token& stop) {
  const Instant began = env_.clock.Now();
  std::optional<model::ShardVerdict> verdict = CompareReplicas(check, copies, progress_, stop);
  if (verdict) verdict->compared_at = env_.clock.WallNow().unix_nanos;
  return {std::move(check), std::move(verdict), began, env_.clock.Now()};
}

std::set<ShardId> Verifier::QueuedShards(const CensusReport& report) {
  std::set<ShardId> shards;
  for (const auto& [shard, owner] : ListQueues(report)) shards.insert(shard);
  return shards;
}

HandoffFaults Verifier::handoff_faults() {
  const std::lock_guard lock(mutex_);
  return handoff_faults_;
}

// A node that is down or hides its queues counts as having none: otherwise it would stop all
// verification, and a value that only it holds is missing from the replica all the same.
Verifier::Queues Verifier::ListQueues(const CensusReport& report) {
  const Instant called = env_.clock.Now();
  const std::lock_guard turn(queues_turn_);
  if (queues_asked_at_ > called) return queued_;
  if (const Instant earliest = queues_asked_at_ + kBetweenQueueListings;
      earliest > env_.clock.Now()) {
    SleepFor(env_.clock, earliest - env_.clock.Now());
  }
  queues_asked_at_ = env_.clock.Now();
  queued_.clear();
  std::map<NodeId, copies::HandoffQueues> listed;
  for (const DataNodeReport& node : report.nodes) {
    if (node.state == DataNodeState::kDown || !node.last_contact) continue;
    const copies::HandoffQueues& response = listed[node.node.id] =
        env_.paced.ListQueues(node.node.http_address, stop_.get_token());
    for (const auto& [target, shard] : std::views::keys(response.queues)) {
      const model::ShardView found = model::FindShard(*report.cluster, shard);
      if (found && found.owners->Contains(target)) queued_.emplace(shard, target);
    }
  }
  HandoffFaults faults = handoff_watch_.Observe(listed, report, env_.clock.Now());
  const std::lock_guard lock(mutex_);
  handoff_faults_ = std::move(faults);
  return queued_;
}

}  // namespace almanac::server
