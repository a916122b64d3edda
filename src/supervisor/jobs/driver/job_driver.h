// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs the shard jobs of the replicated state while this server leads: admits tasks, hands them to
// workers, and keeps their timers. What a task does next is decided in steps/next_action.h.
//
// Layer: supervisor/jobs/driver.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "config/config.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/jobs/driver/delayed_deletion.h"
#include "supervisor/jobs/driver/job_measurements.h"
#include "supervisor/jobs/driver/job_transfers.h"
#include "supervisor/jobs/driver/shard_io.h"
#include "supervisor/jobs/driver/task_gates.h"

namespace almanac::supervisor {

/// Thread-safe. A waiting task holds no thread, and without jobs no thread is started.
class JobDriver {
 public:
  /// `step_down_time`: how long a deposed leader can take to notice that.
  JobDriver(server::ShardsConfig config, const JobEnvironment& environment,
            Duration step_down_time = {});
  ~JobDriver() { Stop(); }
  JobDriver(const JobDriver&) = delete;
  JobDriver& operator=(const JobDriver&) = delete;

  /// Starts whatever is due. Call it a few times a second; it never blocks.
  void Tick();

  /// What each task in progress does, or why it waits, by its position. Empty on a follower.
  [[nodiscard]] std::map<std::size_t, std::string> Activity(model::JobId id) const;
  /// Whether the job makes no progress: a task keeps failing, or no task can begin.
  [[nodiscard]] bool IsBlocked(model::JobId id) const;
  /// What this leader has read for the job. Empty on a follower.
  [[nodiscard]] JobTransfers Transfers(model::JobId id) const;
  [[nodiscard]] std::vector<DelayedDeletion> DelayedDeletions() const;
  /// By destination: the values per second of a task's last round, if they stayed far below
  /// merge-write-rate. Raising that setting would not help such a task.
  [[nodiscard]] std::map<NodeId, std::uint64_t> SlowMerges() const;
  [[nodiscard]] JobMeasurements measurements() const;
  /// Whether a task uploads to `node`, which then blocks requests for its listing and statistics.
  [[nodiscard]] bool IsUploadingTo(NodeId node) const;

  /// The shards that the driver is going to verify (job_verdicts.h).
  [[nodiscard]] std::set<ShardId> ShardsToVerify() const;

  /// Returns when no worker runs. End the term first, which interrupts the workers.
  void Stop();

 private:
  using TaskKey = std::pair<model::JobId, std::size_t>;
  /// The nodes that a task reserves, and kMergeTurn. It takes them all at once, and holds none
  /// while it waits, so tasks cannot deadlock.
  using Turns = std::set<NodeId>;
  static constexpr NodeId kMergeTurn{};  ///< No node has the id 0.

  struct TermState;
  /// A running task. mutex_ guards it, except the first block of fields, which only its worker
  /// uses.
  struct ActiveTask {
    explicit ActiveTask(TermState& its_term) : term(its_term) {}

    TermState& term;  ///< Owns the task. A worker keeps it alive.
    StepMemory memory;
    model::TaskStep step = model::TaskStep::kQueued;  ///< The step that `memory` belongs to.
    model::TaskWait wait = model::TaskWait::kNone;    ///< Likewise.
    Instant step_began;
    Instant merged_at;  ///< At TaskWait::kReady: when the last tail began.
    Freshness freshness{};
    Duration worked{};  ///< Since the last retry.
    unsigned retries = 0;

    Instant resumes_at;  ///< The earliest time to continue a task that another leader began.
    Instant due_at;
    bool is_working = false;
    bool is_waiting = false;  ///< For a grace or a retry. It then holds no slot.
    bool is_gated = false;    ///< It waits for other tasks, and holds no slot either.
    /// Its probe has waited, so that more tasks could begin theirs. It needs a slot again to copy.
    bool has_lent_slot = false;
    bool is_blocked = false;      ///< Has failed repeatedly, and not queued or transferred since.
    bool is_interrupted = false;  ///< `circumstances` changed, so the step must start again.
    /// One bit for each fact whose change interrupts the task: whether it has a result, and whether
    /// its shard, its source and its destination still exist.
    unsigned circumstances = 0;
    Turns turns;          ///< Those that it holds.
    Turns awaited_turns;  ///< Since `awaited_since`.
    Instant awaited_since;
    std::stop_source stop;
    std::optional<DelayedDeletion> delayed_deletion;
    TimedWait::Cause timed_wait = TimedWait::Cause::kGrace;  ///< Applies until `timed_wait_ends`.
    Instant timed_wait_ends;
    std::optional<std::pair<NodeId, std::uint64_t>> slow_merge;  ///< An entry of SlowMerges().
    std::string activity;
    copies::Progress progress;  ///< Of the current operation.
    StepBytes step_bytes;       ///< Of the earlier operations of `metered_step`.
    model::TaskStep metered_step = model::TaskStep::kQueued;

    /// Whether the task counts towards its job's limit, server::ShardsConfig::concurrent_shards.
    [[nodiscard]] bool holds_slot() const { return !is_waiting && !is_gated && !has_lent_slot; }
    /// A retry that transfers data may last for hours, and does not count as blocked.
    [[nodiscard]] bool IsBlocked() const {
      return is_blocked && progress.bytes_read == 0 && progress.bytes_uploaded == 0;
    }
    [[nodiscard]] bool ReadsAgain() const {
      const std::uint64_t read = progress.bytes_read;
      return progress.reads_again || (read > 0 && step_bytes.Repeats(read));
    }
  };
  using ActiveTaskPtr = std::shared_ptr<ActiveTask>;
  struct DueTask {
    TaskKey key;
    ActiveTaskPtr active;
    /// Until a copy is admitted, queries lack points, and most of all those of current shards.
    enum class Rank : std::uint8_t { kCurrentAdmission, kAdmission, kOther } rank;
    bool is_urgent;  ///< An admission, a cancelled task, or one that a request waits for.
  };
  /// The time and the metadata version at which this leader first saw a database move in a phase.
  struct PhaseStart {
    Instant at;
    MetaIndex index;
    bool is_overdue = false;
  };
  /// What the driver keeps for one term. mutex_ guards it, except `io`.
  struct TermState {
    TermState(const store::LeaderTerm& term, const JobEnvironment& environment,
              const server::ShardsConfig& config)
        : leads_since(term.began_at()),
          stop(term.stop()),
          io(environment, config),
          sweep_at(leads_since + config.sweep_interval) {}

    const Instant leads_since;
    const std::stop_token stop;
    ShardIo io;
    std::map<TaskKey, ActiveTaskPtr> tasks;
    std::map<model::JobId, Instant> first_seen;
    std::map<std::tuple<model::JobId, std::uint32_t, model::MovePhase>, PhaseStart> phase_starts;
    /// The databases whose refills have joined out of order, so that each is logged once.
    std::set<std::pair<model::JobId, std::string>> split_by_refills;
    std::map<model::JobId, JobTransfers> transfers;  ///< Without the running operations.
    bool may_have_barriers = true;
    Instant sweep_at;
  };

  // job_driver.cc, with mutex_ held. The functions that get no task or term work on `term_`.
  void Schedule(const model::Cluster& cluster, const model::ShardJob& job,
                std::vector<DueTask>& due);
  /// Updates ActiveTask::delayed_deletion, and returns the positions of the tasks that have one.
  [[nodiscard]] std::set<std::size_t> FindDelayedDeletions(const model::Cluster& cluster,
                                                           const model::ShardJob& job);
  /// Records in `active` whether the task must wait for other tasks (task_gates.h), and why.
  void PassGate(const TaskInCluster& at, const TaskGates& gates, ActiveTask& active);
  /// Whether a move or a refill has left shards without a replica for so long that they join
  /// without waiting for each other.
  [[nodiscard]] bool IsOverdue(const TaskInCluster& at);
  [[nodiscard]] PhaseStart& PhaseStartOf(TermState& term, const TaskInCluster& at) const;
  /// The metadata that the barrier of the task's step must cover.
  [[nodiscard]] MetaIndex BarrierIndexOf(TermState& term, const TaskInCluster& at) const;
  /// Whether the destination is down, but not for long enough to fail the task.
  [[nodiscard]] bool AwaitsDownNode(const model::ShardTask& task) const;
  [[nodiscard]] ActiveTaskPtr ActivateTask(const TaskInCluster& at);
  [[nodiscard]] bool IsDue(const TaskInCluster& at, ActiveTask& active);
  void Dispatch(const DueTask& task);
  void ScheduleUpkeep(const model::Cluster& cluster);

  // task_turns.cc, with mutex_ held.
  [[nodiscard]] static Turns TurnsOf(const ShardOperation& operation);
  [[nodiscard]] bool AreFree(const Turns& turns) const;
  /// If one of them is taken, it returns false, and the task waits for them.
  [[nodiscard]] bool TakeTurns(ActiveTask& active, Turns turns);
  void ReleaseTurns(ActiveTask& active);
  /// Whether a database whose copies are all ready must still wait before it joins. If a busy copy
  /// has fallen behind while others were merged, this orders more rounds for all busy ones.
  [[nodiscard]] bool AwaitsRefresh(const TaskInCluster& at);

  // task_work.cc, on workers.
  void Work(const TaskKey& key, ActiveTask& active, const std::stop_token& stop);
  void BeginStep(const TaskInCluster& at, ActiveTask& active);
  /// Each performs one action, and returns how long the task must wait, or nothing to continue.
  [[nodiscard]] std::optional<Duration> Act(const TaskInCluster& at, ActiveTask& active,
                                            const std::stop_token& stop);
  [[nodiscard]] std::optional<Duration> Perform(const TaskInCluster& at, ActiveTask& active,
                                                const ShardOperation& operation,
                                                const std::stop_token& stop);
  [[nodiscard]] std::optional<Duration> Retry(const TaskInCluster& at, ActiveTask& active,
                                              TaskRetry retry);

  // task_meters.cc. All but the last need mutex_.
  void SampleTransfers(model::JobId id);
  /// Moves the counters of the operation that has just ended to the totals.
  void MeterOperation(const TaskInCluster& at, ActiveTask& active);
  /// Of all tasks, including their running operations.
  [[nodiscard]] std::uint64_t CountWrittenValues(const TermState& term) const;
  /// Updates ActiveTask::slow_merge. `written_by_all` counts what all tasks wrote during the round.
  void MeterRound(ActiveTask& active, const ShardObservation& round,
                  std::uint64_t written_by_all) const;
  void MeterStep(const TaskInCluster& at, ActiveTask& active);
  /// Ends a failed attempt. Returns true if it must not use up the task's patience, because the
  /// task has advanced, or waits for one that advances.
  [[nodiscard]] bool ExcuseFailure(const TaskInCluster& at, ActiveTask& active, WaitCause cause);

  [[nodiscard]] Duration GraceOf(const model::ShardJob& job) const;
  /// The step kAdmit runs even in a paused job, because queries lack points until it ends.
  [[nodiscard]] static bool IsPaused(const TaskInCluster& at);

  const server::ShardsConfig config_;
  const JobEnvironment env_;
  const Duration step_down_time_;

  mutable std::mutex mutex_;  ///< Guards the fields below.
  bool is_stopped_ = false;
  std::shared_ptr<TermState> term_;  ///< As of the last tick. Null on a follower.
  // The next two outlive a term, because its workers take a moment to end.
  /// The nodes that are reserved. One task at a time has a node's *turn*, which it needs to upload
  /// to the node or to delete a copy on it.
  Turns turns_;
  unsigned working_ = 0;
  // These two outlive a term, because the log's rate and the metrics belong to the process.
  Instant retry_logged_at_;
  JobMeasurements measurements_;

  WorkerPool pool_;
  PeriodicTask upkeep_{pool_, env_.clock};
  PeriodicTask recheck_{pool_, env_.clock};
  PeriodicTask verification_{pool_, env_.clock};
};

}  // namespace almanac::supervisor
