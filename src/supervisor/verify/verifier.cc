// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/verify/verifier.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/census/activity.h"
#include "supervisor/gateways/delete_desk.h"

namespace almanac::supervisor {
namespace {

/// The least time between two rounds, unless verify-interval asks for less.
constexpr std::chrono::seconds kBetweenRounds{1};

/// Counts the shards that have a finding, and whose listings have not changed since.
std::size_t CountUnchangedFindings(const CensusReport& report) {
  std::size_t count = 0;
  model::ObservationsOf(*report.cluster)
      .verdicts.ForEach([&](ShardId id, const model::ShardVerdict& of) {
        if (of.is_clean() || !of.problem.empty()) return;
        const model::ShardView shard = model::FindShard(*report.cluster, id);
        if (shard && report.HashOfListings({id, shard.owners->list(), {}}) == of.listings) ++count;
      });
  return count;
}

}  // namespace

Verifier::Verifier(server::ShardsConfig config, VerifierEnvironment environment)
    : config_(std::move(config)),
      env_(environment),
      tick_(TickOf(config_)),
      speed_(config_.verify_rate),
      pool_("verify", 3, 3) {}

Duration Verifier::TickOf(const server::ShardsConfig& config) {
  return config.verifies() ? CheckSchedule(config.verify_interval).tick()
                           : std::chrono::seconds(10);
}

void Verifier::Tick() {
  const auto cluster = env_.store.cluster();
  const bool has_work = cluster->public_state().max_shard_id != ShardId();
  const auto term = has_work ? env_.store.term() : nullptr;
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  if (now >= heal_deadline_) heal_stop_.request_stop();
  if (stop_.stop_requested()) return;
  term_ = term ? term->Keep<TermState>(*term, config_, now + tick_) : nullptr;
  if (!term_) return;
  if (now >= term_->next_round && !round_.is_running()) {
    term_->next_round = now + tick_;
    round_.Start([this, state = term_] {
      Round(*state);
      return Duration::zero();
    });
  }
}

void Verifier::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_.request_stop();
    heal_stop_.request_stop();
  }
  pool_.Stop();
}

std::optional<VerificationBacklog> Verifier::backlog() const {
  const std::lock_guard lock(mutex_);
  return term_ ? term_->backlog : std::nullopt;
}

void Verifier::Round(TermState& term) {
  // A comparison closes only the doubts that were committed before it was planned.
  env_.ledger.Flush();
  std::vector<Finished> finished;
  {
    const std::lock_guard lock(mutex_);
    finished.swap(term.finished);
  }
  Record(term, finished);
  {
    const std::lock_guard lock(mutex_);
    for (const Finished& one : finished) term.in_work.erase(one.check.shard.id);
  }
  const auto report = env_.census.report();
  ForgetVerdicts(term, *report);
  if (!is_enabled()) return;
  const LogIndex disks_as_of = model::DisksAsOf(*env_.store.cluster());
  if (std::vector<model::ShardTask> repairs = DueRepairs(*report); !repairs.empty()) {
    Repair(std::move(repairs), disks_as_of);
  }
  const Instant now = env_.clock.Now();
  DueChecks due = term.schedule.Due(*env_.store.cluster(), *report, StatisticsTime(term, *report),
                                    now, env_.clock.WallNow());
  const bool needs_statistics = due.needs_statistics;
  const bool needs_listings = due.at_rest + due.busy > 0 || !finished.empty();
  Dispatch(term, std::move(due), *report);
  if (needs_statistics) static_cast<void>(RefreshStatistics(term, now, /*is_urgent=*/false));
  if (needs_listings) env_.census.Hurry();
}

std::shared_ptr<const CensusReport> Verifier::RefreshStatistics(TermState& term, Instant not_before,
                                                                bool is_urgent) {
  auto report =
      env_.census.RefreshActivity(not_before, is_urgent ? Urgency::kAtOnce : Urgency::kSparing);
  if (!report) return env_.census.report();
  term.refreshed_at = std::max(term.refreshed_at, not_before);
  return *std::move(report);
}

Instant Verifier::StatisticsTime(const TermState& term, const CensusReport& report) {
  Instant oldest = Instant::max();
  for (const DataNodeReport& node : report.nodes) {
    if (node.state == DataNodeState::kDown) continue;
    const Instant read_at = node.activity ? node.activity->asked_at : Instant::min();
    // A refresh leaves out a node that rests from its last read; only one that fails is excused.
    const bool is_excused = !node.has_workload() || node.state == DataNodeState::kBusy;
    oldest = std::min(oldest, is_excused ? std::max(read_at, term.refreshed_at) : read_at);
  }
  return oldest == Instant::max() ? term.refreshed_at : oldest;
}

bool Verifier::Commit(const model::Command& command) {
  const auto done = env_.store.Execute(command);
  if (!done && done.error().code != ErrorCode::kNotLeader && !stop_.stop_requested()) {
    log::Warn("Verification could not record its result; will retry",
              {{"error", done.error().message}});
  }
  return done.has_value();
}

void Verifier::Dispatch(TermState& term, DueChecks due, const CensusReport& report) {
  // If the report predates the last verdicts, their shards count as verified only next round.
  VerificationBacklog backlog{
      .at_rest = report.shards->verified + due.at_rest + CountUnchangedFindings(report),
      .verified_at_rest = report.shards->verified,
      .busy = due.busy};
  const Instant now = env_.clock.Now();
  const auto deleting =
      due.checks.empty() ? std::set<std::string>() : env_.deletes.FindDeleting(now);
  const auto left_to_jobs = env_.jobs.ShardsToVerify();
  const std::lock_guard lock(mutex_);
  for (Lane& lane : term.lanes) lane.backlog.clear();
  if (term.stop.stop_requested()) return;
  for (ReplicaCheck& check : due.checks) {
    if (check.urgency != CheckUrgency::kSuspect && left_to_jobs.contains(check.shard.id)) continue;
    // A shard that only lacks digests counts as verified, so its wait must raise no alert.
    if (check.urgency != CheckUrgency::kDigests) {
      ++backlog.shards;
      backlog.bytes += check.total();
      backlog.longest_wait = std::max(backlog.longest_wait, now - check.due_since);
    }
    if (term.in_work.contains(check.shard.id) || deleting.contains(check.shard.database)) continue;
    term.lanes.at(check.urgency == CheckUrgency::kSuspect ? 0 : 1)
        .backlog.push_back(std::move(check));
  }
  backlog.time_left = speed_.TimeFor(backlog.shards, backlog.bytes);
  term.backlog = backlog;
  for (Lane& lane : term.lanes) {
    if (lane.is_running || lane.backlog.empty()) continue;
    lane.is_running =
        pool_.Submit([this, state = term.shared_from_this(), &lane] { Work(*state, lane); });
  }
}

std::optional<ReplicaCheck> Verifier::TakeNext(const TermState& term, Lane& lane) const {
  const bool allows_periodic = env_.clock.Now() >= term.next_periodic;
  const auto next = std::ranges::find_if(lane.backlog, [&](const ReplicaCheck& check) {
    return allows_periodic || check.urgency != CheckUrgency::kPeriodic;
  });
  if (next == lane.backlog.end() || term.stop.stop_requested()) return std::nullopt;
  ReplicaCheck check = std::move(*next);
  lane.backlog.erase(next);
  return check;
}

void Verifier::Work(TermState& term, Lane& lane) {
  std::unique_lock lock(mutex_);
  while (std::optional<ReplicaCheck> check = TakeNext(term, lane)) {
    term.in_work.insert(check->shard.id);
    lock.unlock();
    Finished finished = Compare(*std::move(check), env_.paced, term.stop);
    lock.lock();
    const Duration took = finished.ended - finished.began;
    if (finished.verdict) speed_.Add(finished.check.total(), took);
    // Periodic comparisons get half of the time, and so half of verify-rate. They pause in bursts.
    if (finished.check.urgency == CheckUrgency::kPeriodic) {
      term.next_periodic = std::max(term.next_periodic, finished.began - tick_) + 2 * took;
    }
    term.finished.push_back(std::move(finished));
  }
  lane.is_running = false;
  if (!term.finished.empty())
    term.next_round = std::min(term.next_round, env_.clock.Now() + kBetweenRounds);
}

Verifier::Finished Verifier::Compare(ReplicaCheck check, copies::ShardCopies& copies,
                                     const std::stop_token& stop) {
  const Instant began = env_.clock.Now();
  const WallTime wall = env_.clock.WallNow();
  copies::Progress progress;
  const auto term = env_.store.term();
  const auto claim =
      term ? term->Keep<DeleteDesk>()->TryClaim({{check.shard.database}, check.shard.id}) : nullptr;
  std::optional<model::ShardVerdict> verdict;
  if (claim) {
    const std::stop_callback at_stop(stop, [&claim] { claim->stop.request_stop(); });
    verdict = CompareReplicas(check, copies, progress, claim->stop.get_token());
    if (claim->stop.stop_requested()) verdict.reset();
  }
  bytes_read_ += progress.bytes_read;
  if (verdict) verdict->compared_at = wall.unix_nanos;
  return {std::move(check), std::move(verdict), began, env_.clock.Now()};
}

}  // namespace almanac::supervisor
