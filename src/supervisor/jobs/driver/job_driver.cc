// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Scheduling: which tasks get a worker, and when.
#include "supervisor/jobs/driver/job_driver.h"

#include <algorithm>

#include "base/log.h"
#include "base/numbers.h"
#include "base/text/quantities.h"
#include "model/conditions/gaps.h"
#include "model/jobs/barrier_database.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/driver/sweep.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor {
namespace {

/// Limits on tasks that do I/O at once. The higher one applies to urgent tasks (see DueTask).
constexpr unsigned kJobWorkers = 6;
constexpr unsigned kUrgentJobWorkers = 9;
constexpr unsigned kJobChores = 3;
/// How many queued tasks of a job one tick considers before it stops scanning. It misses no running
/// task, because each of those was within this range when it began.
constexpr std::size_t kTaskLookahead = 2048;
/// Per job and destination: one task that copies, and one that is ready to.
constexpr unsigned kFillingTasksMax = 2;
/// A new task may reuse a node's listing up to this old, unless a job has left a copy there.
constexpr std::chrono::seconds kFirstListingAgeMax{30};
constexpr std::chrono::seconds kChorePause{1};

bool HasBarrier(const model::Cluster& cluster) {
  return cluster.public_state().databases.ForEachUntil(
      [](model::Ordinal, const model::Database& database) { return model::IsBarrier(database); });
}

/// Packs the facts whose change must interrupt a running operation into bits, for comparison.
unsigned CircumstancesOf(const TaskInCluster& at) {
  const model::ShardTask& task = at.task();
  const model::ShardView shard = model::FindShard(at.cluster, task.shard);
  unsigned bits = 0;
  for (const bool fact :
       {task.result != model::TaskResult::kNone, shard && shard.is_live,
        model::FindDataNode(at.cluster.public_state(), task.source) != nullptr,
        model::FindDataNode(at.cluster.public_state(), task.destination) != nullptr}) {
    bits = 2 * bits + (fact ? 1 : 0);
  }
  return bits;
}

/// Tasks of one shard run in their order, except those that their gates coordinate.
bool RunSideBySide(const model::ShardTask& first, const model::ShardTask& task) {
  return task.kind == model::TaskKind::kRefill ? first.kind == task.kind
                                               : task.move != 0 && first.move == task.move;
}

}  // namespace

JobDriver::JobDriver(server::ShardsConfig config, const JobEnvironment& environment,
                     Duration step_down_time)
    : config_(std::move(config)),
      env_(environment),
      step_down_time_(step_down_time),
      pool_("shard-job", kUrgentJobWorkers + kJobChores, kUrgentJobWorkers + kJobChores) {}

void JobDriver::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
    term_ = nullptr;
  }
  pool_.Stop();
}

void JobDriver::Tick() {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return;
  const auto term = env_.store.term();
  term_ = term ? term->Keep<TermState>(*term, env_, config_) : nullptr;
  const auto cluster = env_.store.cluster();
  if (!term_) return;
  std::erase_if(term_->tasks, [&](const auto& entry) {
    const model::ShardJob* job = model::FindJob(*cluster, entry.first.first);
    return job == nullptr || job->tasks.at(entry.first.second)->step == model::TaskStep::kFinished;
  });
  const auto is_of_forgotten_job = [&](const auto& entry) {
    return model::FindJob(*cluster, entry.first) == nullptr;
  };
  std::erase_if(term_->first_seen, is_of_forgotten_job);
  std::erase_if(term_->transfers, is_of_forgotten_job);
  std::erase_if(term_->split_by_refills, is_of_forgotten_job);
  std::erase_if(term_->phase_starts, [&](const auto& entry) {
    const model::ShardJob* job = model::FindJob(*cluster, std::get<0>(entry.first));
    return job == nullptr || model::HasEnded(job->state);
  });
  // The newest first, so that a long rebalance does not hold up a heal or a single move.
  std::vector<DueTask> due;
  const auto& jobs = model::JobsOf(*cluster).jobs;
  for (std::size_t i = jobs.size(); i > 0; --i) Schedule(*cluster, *jobs[i - 1], due);
  std::ranges::stable_sort(due, {}, &DueTask::rank);
  for (const DueTask& task : due) Dispatch(task);
  ScheduleUpkeep(*cluster);
}

void JobDriver::Schedule(const model::Cluster& cluster, const model::ShardJob& job,
                         std::vector<DueTask>& due) {
  if (model::HasEnded(job.state)) return;
  term_->first_seen.try_emplace(job.id, env_.clock.Now());
  SampleTransfers(job.id);
  auto slots = static_cast<std::uint64_t>(std::count_if(
      term_->tasks.lower_bound({job.id, 0}), term_->tasks.lower_bound({job.id.Next(), 0}),
      [](const auto& entry) { return entry.second->holds_slot(); }));
  const bool has_down_nodes = term_->io.probes().HasDownNodes();
  const auto is_postponed = [&](const model::ShardTask& task) {
    return has_down_nodes && AwaitsDownNode(task);
  };
  const TaskWindow window = WindowOf(job, kTaskLookahead, is_postponed);
  const WallTime now = env_.clock.WallNow();
  const TaskGates gates(cluster, job, window, FindDelayedDeletions(cluster, job), now);
  std::map<ShardId, const model::ShardTask*> firsts;
  std::map<NodeId, unsigned> filling;
  std::set<NodeId> lenders;
  for (const PlacedTask& placed : window.tasks) {
    const model::ShardTask& task = *placed.task;
    const TaskInCluster at{cluster, job, placed.position};
    const model::ShardTask& first = *firsts.try_emplace(task.shard, &task).first->second;
    const bool fills = task.destination != NodeId() && task.step <= model::TaskStep::kCopy;
    auto found = term_->tasks.find({job.id, placed.position});
    const bool has_slot = slots < config_.concurrent_shards &&
                          (!fills || filling[task.destination] < kFillingTasksMax);
    if (found == term_->tasks.end() && task.step == model::TaskStep::kQueued) {
      if (job.state != model::JobState::kRunning || !has_slot || is_postponed(task) ||
          (&first != &task && !RunSideBySide(first, task))) {
        continue;
      }
    }
    if (found == term_->tasks.end()) {
      found = term_->tasks.emplace(TaskKey(job.id, placed.position), ActivateTask(at)).first;
      if (!IsAtGate(task)) ++slots;
    }
    ActiveTask& active = *found->second;
    const bool is_due = IsDue(at, active);
    if (!active.is_working) PassGate(at, gates, active);
    if (active.has_lent_slot) {
      // The tasks of one destination get their slots back in their order.
      const bool is_next = !lenders.contains(task.destination) && has_slot;
      const bool needs_slot = !active.is_working && active.step == model::TaskStep::kCopy;
      if (needs_slot && (is_next || task.result != model::TaskResult::kNone)) {
        active.has_lent_slot = false;
        ++slots;
      } else {
        lenders.insert(task.destination);
        if (needs_slot && !IsPaused(at)) active.activity = "waiting for other shards to be copied";
        if (needs_slot) continue;
      }
    }
    if (fills && active.holds_slot()) ++filling[task.destination];
    if (!is_due || active.is_gated) continue;
    using enum DueTask::Rank;
    const bool is_admission = task.step == model::TaskStep::kAdmit;
    const bool is_current = is_admission && IsCurrent(model::FindShard(cluster, task.shard), now);
    due.push_back({found->first, found->second,
                   is_current     ? kCurrentAdmission
                   : is_admission ? kAdmission
                                  : kOther,
                   is_admission || job.grace > 0 || task.result != model::TaskResult::kNone});
  }
}

// A task meets the closed window only after its waits for handoff and for a grace. The listing of
// the census shows sooner that the task will have to delete a copy.
std::set<std::size_t> JobDriver::FindDelayedDeletions(const model::Cluster& cluster,
                                                      const model::ShardJob& job) {
  const WallTime now = env_.clock.WallNow();
  std::shared_ptr<const CensusReport> census;
  const auto find = [&](const model::ShardTask& task,
                        const ActiveTask& active) -> std::optional<DelayedDeletion> {
    if (task.kind != model::TaskKind::kRefill || !active.is_waiting ||
        !model::IsAwaitedByMove(task)) {
      return std::nullopt;
    }
    const NodeId node = task.destination;
    const auto next_after = [&](WallTime time) {
      return NextRemovalTime(cluster, task.shard, node, time, LongGrace(config_.move_grace));
    };
    const bool has_waited = active.memory.waited.contains(WaitCause::kWindow);
    if (!has_waited && (task.step != model::TaskStep::kClear || !next_after(now))) {
      return std::nullopt;
    }
    if (!census) census = env_.census.report();
    const bool deletes =
        has_waited || census->BytesOf(node, task.shard) > datanode::kBytesWithoutAPointMax;
    const std::optional<WallTime> until = next_after(census->TimeOn(node, now));
    if (!deletes || !until) return std::nullopt;
    return DelayedDeletion{node, task.shard, *until};
  };
  std::set<std::size_t> delayed;
  const auto end = term_->tasks.lower_bound({job.id.Next(), 0});
  for (auto entry = term_->tasks.lower_bound({job.id, 0}); entry != end; ++entry) {
    const std::size_t position = entry->first.second;
    ActiveTask& active = *entry->second;
    if (!active.is_working) active.delayed_deletion = find(*job.tasks.at(position), active);
    if (active.delayed_deletion) delayed.insert(position);
  }
  return delayed;
}

void JobDriver::PassGate(const TaskInCluster& at, const TaskGates& gates, ActiveTask& active) {
  Gate gate = gates.Of({at.position, &at.task()}, IsOverdue(at));
  if (at.task().wait == model::TaskWait::kReady && IsAtGate(at.task())) {
    if (gate == Gate::kOpen && AwaitsRefresh(at)) gate = Gate::kAwaitsCopies;
    if (gate == Gate::kAwaitsCopies && active.memory.must_refresh) gate = Gate::kOpen;
  }
  active.is_gated = !IsOpen(gate);
  active.memory.joins_alone = gate == Gate::kJoinsAlone;
  active.memory.copies_ahead = gate == Gate::kCopiesAhead;
  if (gate == Gate::kJoinsAlone && at.task().kind == model::TaskKind::kRefill) {
    const model::ShardView shard = model::FindShard(at.cluster, at.task().shard);
    if (shard && term_->split_by_refills.emplace(at.job.id, shard.database->name).second) {
      log::Warn(
          "A refill has waited long for a deletion, so the other shards get their replicas out of "
          "order; until the job ends, queries through nodes that do not own the database can "
          "return nothing",
          {{"job", at.job.id.value()}, {"database", shard.database->name}});
    }
  }
  if (!active.is_gated) return;
  // The task may have been retrying when its gate closed.
  active.is_blocked = false;
  active.awaited_turns.clear();
  if (!IsPaused(at) && !active.delayed_deletion) active.activity = Describe(gate);
}

bool JobDriver::IsOverdue(const TaskInCluster& at) {
  if (at.task().kind == model::TaskKind::kRefill) {
    // The wall clock covers earlier terms, and the monotonic one a clock that was set back.
    const Duration age(ClampedSum(env_.clock.WallNow().unix_nanos, -at.job.started_at));
    return std::max<Duration>(age, env_.clock.Now() - term_->first_seen[at.job.id]) >=
           LongGrace(config_.move_grace);
  }
  const model::DatabaseMove* move = model::ActiveMoveOf(at.job, at.task());
  if (move == nullptr || move->phase != model::MovePhase::kCopying || at.task().is_late ||
      (at.job.kind != model::JobKind::kHeal && at.job.absent.empty())) {
    return false;
  }
  PhaseStart& start = PhaseStartOf(*term_, at);
  if (start.is_overdue || env_.clock.Now() - start.at < NodePatience(config_.move_grace)) {
    return start.is_overdue;
  }
  log::Warn(
      "Copying a database takes long, so its shards get their new replicas one by one; until the "
      "job ends, queries through the new owner can return nothing",
      {{"job", at.job.id.value()}, {"database", move->database}});
  return start.is_overdue = true;
}

JobDriver::PhaseStart& JobDriver::PhaseStartOf(TermState& term, const TaskInCluster& at) const {
  const std::uint32_t move = at.task().move;
  return term.phase_starts
      .try_emplace({at.job.id, move, at.job.moves.at(move - 1).phase},
                   PhaseStart{env_.clock.Now(), at.cluster.index()})
      .first->second;
}

// A barrier changes the metadata itself. So the tasks whose owners one entry has changed share one
// index, and thus one barrier.
MetaIndex JobDriver::BarrierIndexOf(TermState& term, const TaskInCluster& at) const {
  using enum model::MovePhase;
  using model::TaskStep;
  const model::ShardTask& task = at.task();
  if (task.move == 0 || task.move > at.job.moves.size()) return at.cluster.index();
  const model::MovePhase phase = at.job.moves[task.move - 1].phase;
  const bool is_shared = (phase == kCopying && task.step == TaskStep::kClear) ||
                         (phase == kJoined && task.step == TaskStep::kAdmit) ||
                         (phase == kEnded && task.step == TaskStep::kRetire) ||
                         (phase == kAbandoned && task.step == TaskStep::kWithdraw);
  return is_shared ? PhaseStartOf(term, at).index : at.cluster.index();
}

bool JobDriver::AwaitsDownNode(const model::ShardTask& task) const {
  const auto down = term_->io.probes().KnownDown(task.destination);
  return down && down->down_for < NodePatience(config_.move_grace);
}

JobDriver::ActiveTaskPtr JobDriver::ActivateTask(const TaskInCluster& at) {
  const model::ShardTask& task = at.task();
  const Instant now = env_.clock.Now();
  auto active = std::make_shared<ActiveTask>(*term_);
  active->circumstances = CircumstancesOf(at);
  active->step = active->metered_step = task.step;
  active->wait = task.wait;
  active->step_began = now;
  active->freshness = {now, at.cluster.index(), term_->first_seen[at.job.id]};
  if (task.step != model::TaskStep::kQueued) {
    // Data nodes still obey a deposed leader, so let its last operation on this task end first.
    active->resumes_at = term_->leads_since + std::max(GraceOf(at.job), step_down_time_);
    active->memory.is_inherited = task.step == model::TaskStep::kAdmit && task.missing_values > 0;
  } else if (task.kind == model::TaskKind::kRefill) {
    // The job's start has disowned the node, and only writes in flight could create a copy since.
    const Instant landed =
        term_->first_seen[at.job.id] + std::min<Duration>(GraceOf(at.job), kBriefPatience);
    active->freshness.since = std::min(now, std::max(landed, now - kFirstListingAgeMax));
  } else if (model::CopyRecordsOf(at.cluster).Find(task.shard, task.destination) == nullptr) {
    active->freshness.since = std::max(term_->first_seen[at.job.id], now - kFirstListingAgeMax);
  }
  return active;
}

bool JobDriver::IsPaused(const TaskInCluster& at) {
  return at.job.state == model::JobState::kPaused && at.task().result == model::TaskResult::kNone &&
         at.task().step != model::TaskStep::kAdmit;
}

bool JobDriver::IsDue(const TaskInCluster& at, ActiveTask& active) {
  const bool is_paused = IsPaused(at);
  const unsigned circumstances = CircumstancesOf(at);
  if (std::exchange(active.circumstances, circumstances) != circumstances || is_paused) {
    active.stop.request_stop();
    active.is_interrupted = true;
  }
  if (active.is_working) return false;
  const Instant now = env_.clock.Now();
  if (std::exchange(active.is_interrupted, false)) {
    active.memory.seen.clear();
    active.memory.waited.clear();
    if (!active.memory.has_upload) active.step_bytes = {};
    active.memory.is_merged = false;
    active.freshness.since = now;
    active.due_at = active.timed_wait_ends = Instant();
    active.awaited_turns.clear();
    active.stop = std::stop_source();
  }
  // A cancelled task need not wait: it only disowns and deletes the destination's copy. An
  // inherited admission only marks that copy as behind.
  const bool awaits_leader = now < active.resumes_at && !active.memory.is_inherited &&
                             at.task().result == model::TaskResult::kNone;
  if (is_paused) {
    active.activity = "paused";
  } else if (awaits_leader) {
    active.activity = "waiting one move-grace after a change of leader";
    active.timed_wait_ends = active.resumes_at;
  }
  if (is_paused || awaits_leader || now < active.due_at) return false;
  if (at.task().step == model::TaskStep::kQueued &&
      model::GapsOf(at.cluster).FindRunning(at.task().shard) != nullptr) {
    active.activity = "waiting for a delete in the shard";
    return false;
  }
  // A cancelled task waits only briefly for its turn on a node; then it runs, and gives up.
  return AreFree(active.awaited_turns) || (at.task().result != model::TaskResult::kNone &&
                                           now - active.awaited_since >= kBriefPatience);
}

void JobDriver::Dispatch(const DueTask& task) {
  ActiveTask& active = *task.active;
  // An earlier task of this tick may have taken the turn.
  if (!AreFree(active.awaited_turns) &&
      (!task.is_urgent || env_.clock.Now() - active.awaited_since < kBriefPatience)) {
    return;
  }
  if (working_ >= (task.is_urgent ? kUrgentJobWorkers : kJobWorkers)) {
    if (!active.is_waiting) active.activity = "waiting for a free worker";
    return;
  }
  const bool is_submitted = pool_.Submit([this, task, term = term_, stop = active.stop]() mutable {
    const std::stop_callback at_end_of_term(term->stop, [&stop] { stop.request_stop(); });
    Work(task.key, *task.active, stop.get_token());
  });
  if (!is_submitted) return;
  active.is_working = true;
  ++working_;
  static_cast<void>(TakeTurns(active, active.awaited_turns));
}

void JobDriver::ScheduleUpkeep(const model::Cluster& cluster) {
  const Instant now = env_.clock.Now();
  if (recheck_.IsDue() && term_->io.probes().HasDownNodes()) {
    recheck_.Start([this, term = term_] {
      term->io.probes().Recheck(*env_.store.cluster(), term->stop);
      return kChorePause;
    });
  }
  if (verification_.IsDue() && term_->io.verdicts().has_deferred()) {
    verification_.Start([this, term = term_] {
      copies::Progress progress;
      const bool was_due = term->io.verdicts().VerifyNextDeferred(progress, term->stop);
      const std::lock_guard lock(mutex_);
      measurements_.bytes_read += progress.bytes_read;
      return was_due ? Duration() : kChorePause;
    });
  }
  if (!upkeep_.IsDue()) return;
  const bool sweeps = config_.sweep_interval > Duration::zero() && now >= term_->sweep_at;
  if (sweeps) term_->sweep_at = now + config_.sweep_interval;
  term_->may_have_barriers = (term_->may_have_barriers || sweeps) && HasBarrier(cluster);
  const bool sets_zone = model::PlacementOf(cluster).zone_label != config_.zone_label;
  if (!sweeps && !term_->may_have_barriers && !sets_zone) return;
  upkeep_.Start([this, term = term_, sweeps, sets_zone, drops = term_->may_have_barriers] {
    // Errors are ignored: a later tick sees the same state, and retries.
    if (sets_zone) static_cast<void>(env_.store.Execute(model::SetZoneLabel{config_.zone_label}));
    if (drops) static_cast<void>(term->io.probes().DropLeftoverBarriers());
    if (sweeps) Sweep(env_);
    return kChorePause;
  });
}

std::map<std::size_t, std::string> JobDriver::Activity(model::JobId id) const {
  const std::lock_guard lock(mutex_);
  std::map<std::size_t, std::string> activity;
  if (!term_) return activity;
  for (auto entry = term_->tasks.lower_bound({id, 0});
       entry != term_->tasks.end() && entry->first.first == id; ++entry) {
    const std::uint64_t sent = entry->second->progress.bytes_uploaded;
    activity.emplace(entry->first.second,
                     entry->second->activity +
                         (entry->second->ReadsAgain() ? ", reading again" : "") +
                         (sent > 0 ? ", " + FormatBytes(sent) + " sent" : ""));
  }
  return activity;
}

bool JobDriver::IsBlocked(model::JobId id) const {
  const std::lock_guard lock(mutex_);
  if (!term_) return true;
  const auto first = term_->tasks.lower_bound({id, 0});
  const auto end = term_->tasks.lower_bound({id.Next(), 0});
  return first == end ||
         std::any_of(first, end, [](const auto& entry) { return entry.second->IsBlocked(); });
}

std::vector<DelayedDeletion> JobDriver::DelayedDeletions() const {
  const std::lock_guard lock(mutex_);
  std::vector<DelayedDeletion> all;
  if (!term_) return all;
  for (const auto& entry : term_->tasks) {
    const std::optional<DelayedDeletion>& delayed = entry.second->delayed_deletion;
    if (delayed) all.push_back(*delayed);
  }
  return all;
}

JobMeasurements JobDriver::measurements() const {
  const std::lock_guard lock(mutex_);
  return measurements_;
}

bool JobDriver::IsUploadingTo(NodeId node) const {
  const std::lock_guard lock(mutex_);
  return term_ && turns_.contains(node) &&
         std::ranges::any_of(term_->tasks, [node](const auto& entry) {
           return entry.second->turns.contains(node) && entry.second->progress.bytes_uploaded > 0;
         });
}

std::set<ShardId> JobDriver::ShardsToVerify() const {
  const std::lock_guard lock(mutex_);
  return term_ ? term_->io.verdicts().DeferredShards() : std::set<ShardId>();
}

Duration JobDriver::GraceOf(const model::ShardJob& job) const {
  return job.grace > 0 ? Duration(job.grace) : config_.move_grace;
}

}  // namespace almanac::supervisor
