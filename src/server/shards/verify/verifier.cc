// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/verifier.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "server/census/activity.h"

namespace almanac::server {
namespace {

/// The least time between two rounds, unless verify-interval asks for less.
constexpr std::chrono::seconds kBetweenRounds{1};
/// The pause after updating the notes is this multiple of the time taken: about 5 % of a core.
constexpr int kNotesShare = 20;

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

Verifier::Verifier(ShardsConfig config, VerifierEnvironment environment)
    : config_(std::move(config)),
      env_(std::move(environment)),
      schedule_(config_.verify_interval),
      tick_(is_enabled() ? schedule_.tick() : std::chrono::seconds(10)),
      speed_(config_.verify_rate),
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
    backlog_.reset();
    next_round_ = now + tick_;
  }
  if (!term || is_in_round_ || now < std::min(next_round_, next_notes_)) return;
  const bool compares = now >= next_round_;
  if (compares) next_round_ = now + tick_;
  is_in_round_ = pool_.Submit([this, current = *term, compares] {
    Round(current, compares);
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

std::optional<VerificationBacklog> Verifier::backlog() const {
  const std::lock_guard lock(mutex_);
  return backlog_;
}

void Verifier::Round(Term term, bool compares) {
  if (std::exchange(scheduled_term_, term) != term) {
    schedule_ = CheckSchedule(config_.verify_interval);
    noted_tally_ = nullptr;
  }
  const Instant began = env_.clock.Now();
  // Update the notes after every new listing: a shard lost before it is noted goes unnoticed.
  if (compares || env_.report()->shards != noted_tally_) UpdateNotes();
  const Instant now = env_.clock.Now();
  // A comparison closes only the doubts that were committed before it was planned.
  if (compares) CompareRound();
  const std::lock_guard lock(mutex_);
  next_notes_ = now + std::clamp<Duration>((now - began) * kNotesShare, kBetweenRounds,
                                           std::max<Duration>(tick_, kBetweenRounds));
}

void Verifier::CompareRound() {
  std::vector<Finished> finished;
  {
    const std::lock_guard lock(mutex_);
    finished.swap(finished_);
  }
  Record(finished);
  {
    const std::lock_guard lock(mutex_);
    for (const Finished& one : finished) in_work_.erase(one.check.shard.id);
  }
  const auto report = env_.report();
  ForgetVerdicts(*report);
  if (!is_enabled()) return;
  const LogIndex disks_as_of = model::DisksAsOf(*env_.store.cluster());
  if (std::vector<model::ShardTask> repairs = DueRepairs(*report); !repairs.empty()) {
    Repair(std::move(repairs), disks_as_of);
  }
  const Instant now = env_.clock.Now();
  DueChecks due = schedule_.Due(*env_.store.cluster(), *report, StatisticsTime(*report), now,
                                env_.clock.WallNow());
  const bool needs_statistics = due.needs_statistics;
  const bool needs_listings = due.at_rest + due.busy > 0 || !finished.empty();
  Dispatch(std::move(due), *report);
  if (needs_statistics) static_cast<void>(RefreshStatistics(now, /*is_urgent=*/false));
  if (needs_listings) env_.hurry();
}

std::shared_ptr<const CensusReport> Verifier::RefreshStatistics(Instant not_before,
                                                                bool is_urgent) {
  auto report = env_.refresh(not_before, is_urgent);
  if (!report) return env_.report();
  refreshed_at_ = std::max(refreshed_at_, not_before);
  return *std::move(report);
}

Instant Verifier::StatisticsTime(const CensusReport& report) const {
  Instant oldest = Instant::max();
  for (const DataNodeReport& node : report.nodes) {
    if (node.state == DataNodeState::kDown) continue;
    const Instant read_at = node.activity ? node.activity->asked_at : Instant::min();
    // A refresh leaves out a node that rests from its last read; only one that fails is excused.
    const bool is_excused = !node.has_workload() || node.state == DataNodeState::kBusy;
    oldest = std::min(oldest, is_excused ? std::max(read_at, refreshed_at_) : read_at);
  }
  return oldest == Instant::max() ? refreshed_at_ : oldest;
}

std::set<std::string> Verifier::FindDeleting(Instant since) const {
  return env_.find_deleting ? env_.find_deleting(since) : std::set<std::string>();
}

bool Verifier::Commit(const model::Command& command) {
  const auto done = env_.store.Execute(command);
  if (!done && done.error().code != ErrorCode::kNotLeader && !stop_.stop_requested()) {
    log::Warn("Verification could not record its result; will retry",
              {{"error", done.error().message}});
  }
  return done.has_value();
}

void Verifier::Dispatch(DueChecks due, const CensusReport& report) {
  // If the report predates the last verdicts, their shards count as verified only next round.
  VerificationBacklog backlog{
      .at_rest = report.shards->verified + due.at_rest + CountUnchangedFindings(report),
      .verified_at_rest = report.shards->verified,
      .busy = due.busy};
  const Instant now = env_.clock.Now();
  const auto deleting = due.checks.empty() ? std::set<std::string>() : FindDeleting(now);
  const std::lock_guard lock(mutex_);
  for (Lane& lane : lanes_) lane.backlog.clear();
  if (term_ != scheduled_term_) return;
  for (ReplicaCheck& check : due.checks) {
    // A shard that only lacks digests counts as verified, so its wait must raise no alert.
    if (check.urgency != CheckUrgency::kDigests) {
      ++backlog.shards;
      backlog.bytes += check.total();
      backlog.longest_wait = std::max(backlog.longest_wait, now - check.due_since);
    }
    if (in_work_.contains(check.shard.id) || deleting.contains(check.shard.database)) continue;
    lanes_.at(check.urgency == CheckUrgency::kSuspect ? 0 : 1).backlog.push_back(std::move(check));
  }
  backlog.time_left = speed_.TimeFor(backlog.shards, backlog.bytes);
  backlog_ = backlog;
  for (Lane& lane : lanes_) {
    if (lane.is_running || lane.backlog.empty()) continue;
    lane.is_running = pool_.Submit([this, &lane] { Work(lane); });
  }
}

std::optional<ReplicaCheck> Verifier::TakeNext(Lane& lane) {
  const bool allows_periodic = env_.clock.Now() >= next_periodic_;
  const auto next = std::ranges::find_if(lane.backlog, [&](const ReplicaCheck& check) {
    return allows_periodic || check.urgency != CheckUrgency::kPeriodic;
  });
  if (next == lane.backlog.end() || stop_.stop_requested()) return std::nullopt;
  ReplicaCheck check = std::move(*next);
  lane.backlog.erase(next);
  return check;
}

void Verifier::Work(Lane& lane) {
  std::unique_lock lock(mutex_);
  while (std::optional<ReplicaCheck> check = TakeNext(lane)) {
    in_work_.insert(check->shard.id);
    const std::stop_token stop = term_stop_.get_token();
    lock.unlock();
    Finished finished = Compare(*std::move(check), env_.paced, stop);
    lock.lock();
    const Duration took = finished.ended - finished.began;
    if (finished.verdict) speed_.Add(finished.check.total(), took);
    // Periodic comparisons get half of the time, and so half of verify-rate. They pause in bursts.
    if (finished.check.urgency == CheckUrgency::kPeriodic) {
      next_periodic_ = std::max(next_periodic_, finished.began - tick_) + 2 * took;
    }
    finished_.push_back(std::move(finished));
  }
  lane.is_running = false;
  if (!finished_.empty()) next_round_ = std::min(next_round_, env_.clock.Now() + kBetweenRounds);
}

Verifier::Finished Verifier::Compare(ReplicaCheck check, copies::ShardCopies& copies,
                                     const std::stop_token& stop) {
  const Instant began = env_.clock.Now();
  const WallTime wall = env_.clock.WallNow();
  copies::Progress progress;
  std::optional<model::ShardVerdict> verdict = CompareReplicas(check, copies, progress, stop);
  bytes_read_ += progress.bytes_read;
  if (verdict) verdict->compared_at = wall.unix_nanos;
  return {std::move(check), std::move(verdict), began, env_.clock.Now()};
}

}  // namespace almanac::server
