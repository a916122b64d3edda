// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How a worker runs one task until it has to wait.
#include <algorithm>
#include <bit>
#include <variant>

#include "base/log.h"
#include "supervisor/jobs/driver/job_driver.h"

namespace almanac::supervisor {
namespace {

constexpr Duration kFirstTaskBackOff = std::chrono::milliseconds(200);
/// After this many retries (about 3 s), a mere delay of the metadata no longer explains a failure.
constexpr unsigned kRetriesOfBlockedTask = 5;
constexpr unsigned kTaskBackOffDoublingsMax = 4;
/// A task gets at least this many attempts, however long each takes.
constexpr int kAttemptsMin = 4;
/// A withdrawal needs only a short grace: writes routed to the destination also reach the source.
constexpr std::chrono::seconds kWithdrawalGraceMax{2};
/// With this spacing, jobs read the statistics less than twice as often as the idle leader does.
constexpr std::chrono::seconds kQueuesSpacingMax{20};
/// Limits the log lines when many tasks wait for one node.
constexpr std::chrono::milliseconds kBetweenRetryLogs{200};
constexpr Duration kFirstLookAfter = std::chrono::seconds(1);
/// The looks of many tasks share a listing of up to this age.
constexpr Duration kLookListingAgeMax = std::chrono::milliseconds(500);

auto FindTurn(std::vector<ShardObservation>& seen) {
  return std::ranges::find(seen, ShardOperation::Kind::kTurn,
                           [](const ShardObservation& each) { return each.operation.kind; });
}

/// Whether the operation lists or merges during a grace (MergeLateWrites() in fill_steps.cc).
bool IsLook(model::TaskStep step, const ShardOperation& operation) {
  return step == model::TaskStep::kCatchUp && operation.is_provisional &&
         operation.kind != ShardOperation::Kind::kGrace;
}

/// A look takes no turn, because the wait for one could outlast the grace. It yields to uploads,
/// which would block it, and is dropped when the grace has ended.
std::optional<ShardObservation> PostponedLook(const JobDriver& driver, const ShardOperation& look,
                                              Duration grace_left) {
  using Code = ShardObservation::Code;
  if (grace_left <= Duration::zero()) return ShardObservation{look, Code::kFailed};
  const bool is_blocked = driver.IsUploadingTo(look.node) ||
                          (look.target != NodeId() && driver.IsUploadingTo(look.target));
  if (!is_blocked) return std::nullopt;
  return ShardObservation{.operation = look, .code = Code::kNotYet, .pause = kFirstLookAfter};
}

/// The wait for the kGrace that ends `seen`. Provisional ones divide a grace into parts, each of
/// which triples the time waited so far. The first part sets `ends`, and the last one waits for it.
Duration PartOfGrace(const std::vector<ShardObservation>& seen, Duration grace, Instant now,
                     Instant& ends) {
  Duration waited{};
  Duration part = kFirstLookAfter;
  for (std::size_t i = 0; i + 1 < seen.size(); ++i) {
    const ShardOperation& earlier = seen[i].operation;
    if (earlier.kind != ShardOperation::Kind::kGrace || !earlier.is_provisional) continue;
    waited += part;
    part = 2 * waited;
  }
  // A merge can undo a concurrent overwrite, which must reach the donor before the last merge.
  if (waited == Duration::zero() || seen[seen.size() - 2].merge.written > 0) ends = now + grace;
  const Duration left = std::max<Duration>(ends - now, Duration::zero());
  return seen.back().operation.is_provisional ? std::min(part, left) : left;
}

/// The action must be a command.
model::Command CommandOf(const TaskAction& action) {
  if (const auto* advance = std::get_if<model::AdvanceTask>(&action)) return *advance;
  if (const auto* hold = std::get_if<model::HoldTask>(&action)) return *hold;
  if (const auto* move = std::get_if<model::MoveDatabase>(&action)) return *move;
  return std::get<model::RefillReplica>(action);
}

void LogMovedDatabase(const model::ShardJob& job, const model::MoveDatabase& command) {
  log::Info(command.phase == model::MovePhase::kJoined ? "Added the new owners of a database"
                                                       : "Removed the former owners of a database",
            {{"job", job.id.value()}, {"database", job.moves.at(command.move - 1).database}});
}

void LogFinishedTask(const model::ShardTask& task, const model::AdvanceTask& command) {
  log::Write(model::IsFailure(command.result) ? log::Level::kWarn : log::Level::kInfo,
             "Finished a shard task",
             {{"job", command.job.value()},
              {"shard", task.shard.value()},
              {"task", model::Name(task.kind)},
              {"result", model::Name(command.result)},
              {"detail", command.detail}});
}

}  // namespace

void JobDriver::Work(const TaskKey& key, ActiveTask& active, const std::stop_token& stop) {
  std::optional<Duration> wait;
  while (!wait && !stop.stop_requested()) {
    const auto cluster = env_.store.cluster();
    const model::ShardJob* job = model::FindJob(*cluster, key.first);
    if (job == nullptr) break;
    const TaskInCluster at{*cluster, *job, key.second};
    if (at.task().step != active.step || at.task().wait != active.wait) {
      const bool was_inherited = active.memory.is_inherited;
      BeginStep(at, active);
      // The next tick decides whether the task continues.
      const std::lock_guard lock(mutex_);
      if (IsAtGate(at.task()) || was_inherited || active.has_lent_slot) break;
    }
    if (active.step == model::TaskStep::kFinished || IsPaused(at)) break;
    wait = Act(at, active, stop);
  }
  active.memory.seen.erase(FindTurn(active.memory.seen), active.memory.seen.end());
  {
    const std::lock_guard lock(mutex_);
    ReleaseTurns(active);
    active.due_at = env_.clock.Now() + wait.value_or(Duration::zero());
    active.is_working = false;
    --working_;
  }
  Tick();
}

void JobDriver::BeginStep(const TaskInCluster& at, ActiveTask& active) {
  const Instant now = env_.clock.Now();
  const model::TaskStep ended = std::exchange(active.step, at.task().step);
  const model::TaskWait waited = std::exchange(active.wait, at.task().wait);
  active.merged_at = active.memory.seen.empty() ? now : now - active.memory.seen.back().took;
  active.memory = ended == active.step ? std::move(active.memory).After(waited, active.wait)
                                       : std::move(active.memory).After(ended, active.step);
  if (active.step == model::TaskStep::kDiscard) active.freshness.since = now;
  active.retries = 0;
  active.worked = {};
  const std::lock_guard lock(mutex_);
  if (ended != active.step) {
    if (active.step != model::TaskStep::kDelete && active.step != model::TaskStep::kCatchUp) {
      active.freshness.index = BarrierIndexOf(active.term, at);
    }
    JobMeasurements::Step& measured = measurements_.steps[ended];
    MeterStep(at, active);
    ++measured.completed;
    measured.time += now - std::exchange(active.step_began, now);
  }
  active.is_gated = IsAtGate(at.task());
  active.is_waiting = false;
  active.has_lent_slot =
      active.has_lent_slot && active.step == model::TaskStep::kCopy && !active.is_gated;
  active.timed_wait_ends = Instant();
  active.is_blocked = false;
  // The admission of a busy shard is its last round, which no other task may delay.
  const bool is_last_round =
      active.step == model::TaskStep::kAdmit && active.turns.contains(kMergeTurn);
  if (active.step != model::TaskStep::kDelete && !is_last_round) ReleaseTurns(active);
}

std::optional<Duration> JobDriver::Act(const TaskInCluster& at, ActiveTask& active,
                                       const std::stop_token& stop) {
  if (active.memory.ForgetIfDiskChanged(at)) {
    active.freshness.since = active.freshness.landed_by = env_.clock.Now();
    active.progress.memory = nullptr;
  }
  if (active.memory.half_probed == NodeId()) active.freshness.probed_process.reset();
  TaskAction action = NextAction(at, active.memory, config_.move_grace, config_.capacity_percent);
  if (const auto* operation = std::get_if<ShardOperation>(&action)) {
    if (IsLook(active.step, *operation)) {
      std::unique_lock lock(mutex_);
      const Duration grace_left = active.timed_wait_ends - env_.clock.Now();
      lock.unlock();
      if (auto postponed = PostponedLook(*this, *operation, grace_left)) {
        active.memory.Add(std::move(*postponed));
        return std::nullopt;
      }
    }
    return Perform(at, active, *operation, stop);
  }
  if (auto* retry = std::get_if<TaskRetry>(&action)) return Retry(at, active, std::move(*retry));
  const auto* advance = std::get_if<model::AdvanceTask>(&action);
  const auto* hold = std::get_if<model::HoldTask>(&action);
  const auto executed = env_.store.Execute(CommandOf(action));
  if (!executed) {
    return Retry(at, active,
                 {0, WaitCause::kNode, "cannot record the step: " + executed.error().message});
  }
  if (advance != nullptr && advance->to == model::TaskStep::kFinished) {
    LogFinishedTask(at.task(), *advance);
    active.term.io.verdicts().Record();
  } else if (const auto* move = std::get_if<model::MoveDatabase>(&action)) {
    LogMovedDatabase(at.job, *move);
    active.term.io.verdicts().Record();
  } else if (hold != nullptr && hold->from == hold->to) {
    BeginStep(at, active);
    return Duration::zero();
  }
  return std::nullopt;
}

std::optional<Duration> JobDriver::Perform(const TaskInCluster& at, ActiveTask& active,
                                           const ShardOperation& operation,
                                           const std::stop_token& stop) {
  const Instant began = env_.clock.Now();
  const Turns turns = TurnsOf(operation);
  std::unique_lock lock(mutex_);
  const bool is_queued = !TakeTurns(active, turns);
  active.activity = DescribeOperation(
      at.cluster, is_queued && operation.kind != ShardOperation::Kind::kTurn
                      ? ShardOperation{ShardOperation::Kind::kTurn, *turns.begin()}
                      : operation);
  if (is_queued) {
    active.is_blocked = false;  // If the node still fails, the task that has its turn is blocked.
    if (at.task().result == model::TaskResult::kNone ||
        began - active.awaited_since < kBriefPatience) {
      return Duration::zero();
    }
    active.awaited_turns.clear();
    active.memory.waited[WaitCause::kNode] += kBriefPatience;
    active.memory.seen.push_back({operation, ShardObservation::Code::kFailed, active.activity});
    return std::nullopt;
  }
  const bool is_round = operation.purpose == ShardOperation::Purpose::kRound;
  const std::uint64_t written_before = is_round ? CountWrittenValues(active.term) : 0;
  lock.unlock();
  StepMemory& memory = active.memory;
  // A task holds its slot during its first look at the queues, so that look must not wait.
  const bool is_first_look = active.step == model::TaskStep::kClear && !active.is_waiting;
  active.freshness.queues_spacing =
      is_first_look ? Duration() : std::min<Duration>(GraceOf(at.job) / 3, kQueuesSpacingMax);
  memory.Add(active.term.io.Perform(at, operation, active.freshness, active.progress, stop));
  active.worked += env_.clock.Now() - began;
  lock.lock();
  active.is_blocked = active.IsBlocked();  // Before the progress is reset.
  MeterOperation(at, active);
  active.has_lent_slot =
      memory.half_probed != NodeId() || (active.has_lent_slot && memory.probed != NodeId());
  if (is_round)
    MeterRound(active, memory.seen.back(), CountWrittenValues(active.term) - written_before);
  if (operation.kind == ShardOperation::Kind::kWindow) {
    active.timed_wait = TimedWait::Cause::kGroupStart;
    active.timed_wait_ends = began + memory.seen.back().window_opens_in;
  }
  if (FindTurn(memory.seen) == memory.seen.end() && active.step != model::TaskStep::kAdmit) {
    ReleaseTurns(active);
  }
  if (operation.kind != ShardOperation::Kind::kGrace) return std::nullopt;
  const Duration grace = active.step == model::TaskStep::kWithdraw
                             ? std::min<Duration>(GraceOf(at.job), kWithdrawalGraceMax)
                             : GraceOf(at.job);
  const Instant now = env_.clock.Now();
  const Duration wait = PartOfGrace(memory.seen, grace, now, active.timed_wait_ends);
  active.freshness.since = active.freshness.landed_by = now + wait;
  if (operation.is_provisional) active.freshness.since -= kLookListingAgeMax;
  active.timed_wait = TimedWait::Cause::kGrace;
  active.is_waiting = true;
  return wait;
}

std::optional<Duration> JobDriver::Retry(const TaskInCluster& at, ActiveTask& active,
                                         TaskRetry retry) {
  active.memory.seen.resize(retry.kept);
  if (retry.pause > Duration::zero()) return retry.pause;
  const Instant now = env_.clock.Now();
  const Duration worked = std::exchange(active.worked, {});
  active.freshness.since = active.freshness.landed_by = now;
  if (retry.cause == WaitCause::kNone) {
    ++active.memory.rounds;
    return std::nullopt;
  }
  const bool is_excused = ExcuseFailure(at, active, retry.cause);
  // The pause grows with the attempt's duration, so that retries cannot keep a node busy.
  const Duration patience =
      NodePatience(config_.move_grace) +
      (retry.cause == WaitCause::kTombstones ? CompactionTime(at.task().bytes) : Duration());
  const Duration share = patience / kAttemptsMin / 2;
  const Duration pause =
      std::max(kFirstTaskBackOff * (1U << std::min(active.retries, kTaskBackOffDoublingsMax)),
               at.task().result == model::TaskResult::kNone && !is_excused ? std::min(worked, share)
                                                                           : Duration());
  active.memory.waited[retry.cause] += is_excused ? Duration() : std::min(worked, share) + pause;
  ++active.retries;
  const std::lock_guard lock(mutex_);
  ++measurements_.steps[active.step].retries;
  if (std::has_single_bit(active.retries) && now >= retry_logged_at_ + kBetweenRetryLogs) {
    retry_logged_at_ = now;
    log::Info("A shard task waits and will retry", {{"job", at.job.id.value()},
                                                    {"shard", at.task().shard.value()},
                                                    {"step", model::Name(active.step)},
                                                    {"retries", std::uint64_t{active.retries}},
                                                    {"reason", retry.reason}});
  }
  active.activity = std::move(retry.reason);
  active.is_blocked = active.retries >= kRetriesOfBlockedTask;
  active.is_waiting = true;
  return pause;
}

}  // namespace almanac::supervisor
