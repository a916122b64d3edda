// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shard jobs: starting, steering and advancing them, and their bounded history.
//
// Layer: model.
#include <algorithm>
#include <map>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "model/apply/apply_to.h"
#include "model/apply/evidence_rules.h"
#include "model/apply/job_rules.h"
#include "model/conditions/evidence.h"
#include "model/conditions/gaps.h"
#include "model/jobs/move_tasks.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::model {
namespace {

std::string JobLabel(JobId id) { return "job " + std::to_string(id.value()); }

/// Drops the jobs that ended first until the history is within its limits.
void TrimJobHistory(std::vector<Ref<ShardJob>>& jobs, JobId just_ended) {
  while (true) {
    std::size_t count = 0;
    std::size_t tasks = 0;
    auto oldest = jobs.end();
    for (auto job = jobs.begin(); job != jobs.end(); ++job) {
      if (!HasEnded((*job)->state)) continue;
      ++count;
      tasks += (*job)->tasks.size();
      if ((*job)->id == just_ended) continue;
      if (oldest == jobs.end() || (*job)->advanced_at < (*oldest)->advanced_at) oldest = job;
    }
    if ((count <= kEndedJobsMax && tasks <= kTasksMax) || oldest == jobs.end()) return;
    jobs.erase(oldest);
  }
}

JobState FinalJobState(const ShardJob& job) {
  if (job.state == JobState::kCancelling) return JobState::kCancelled;
  if (job.progress().failed > 0) return JobState::kFailed;
  return job.progress().cancelled > 0 ? JobState::kCancelled : JobState::kDone;
}

bool IsWellFormedTask(const ShardTask& task, FeatureLevel level) {
  switch (task.kind) {
    case TaskKind::kMove:
    case TaskKind::kAdd:
      return task.source != NodeId() && task.destination != NodeId() &&
             task.source != task.destination && task.replaced != task.source &&
             task.replaced != task.destination;
    case TaskKind::kDrop:
    case TaskKind::kRetire:
      return task.source != NodeId();
    case TaskKind::kErase:
      return task.source != NodeId() && level >= FeatureLevel::kShardFiles;
    case TaskKind::kRepair:
    case TaskKind::kRefill:
    case TaskKind::kCompare:
      return true;
  }
  return false;
}

bool AreMovesWellFormed(const StartJob& command, FeatureLevel level) {
  return (command.moves.empty() || level >= FeatureLevel::kDatabaseMoves) &&
         command.moves.size() <= command.tasks.size() &&
         std::ranges::all_of(command.tasks, [&](const ShardTask& task) {
           return task.move == 0 ||
                  (task.move <= command.moves.size() && task.kind <= TaskKind::kDrop);
         });
}

/// Empty if the job may start.
std::string WhyJobCannotStart(const ShardJobs& jobs, const StartJob& command, FeatureLevel level) {
  if (command.tasks.size() > kTasksPerJobMax) {
    return "a job can have at most " + std::to_string(kTasksPerJobMax) + " tasks";
  }
  if (command.grace < 0 || command.request.size() > limits::kRequestNameBytesMax ||
      !AreMovesWellFormed(command, level) ||
      !std::ranges::all_of(command.tasks,
                           [&](const ShardTask& task) { return IsWellFormedTask(task, level); })) {
    return "the job is malformed";
  }
  std::size_t active = 1;
  std::size_t tasks = command.tasks.size();
  for (const Ref<ShardJob>& job : jobs.jobs) {
    if (HasEnded(job->state)) continue;
    ++active;
    tasks += job->tasks.size();
  }
  if (active > kActiveJobsMax || tasks > kTasksMax) {
    return "at most " + std::to_string(kActiveJobsMax) + " jobs with " + std::to_string(kTasksMax) +
           " tasks can be active; wait for a job, or cancel one";
  }
  const std::map<ShardId, JobId> busy = BusyShards(jobs);
  for (const ShardTask& task : command.tasks) {
    const auto found = busy.find(task.shard);
    if (found == busy.end() || task.kind == TaskKind::kCompare) continue;
    return JobLabel(found->second) + " is working on shard " + std::to_string(task.shard.value()) +
           "; wait for it, or cancel it";
  }
  return "";
}

/// A task that has begun stays unfinished until the leader has undone it.
Ref<ShardTask> CancelledTask(ShardTask task) {
  if (task.result == TaskResult::kNone) task.result = TaskResult::kCancelled;
  if (task.step == TaskStep::kQueued) task.step = TaskStep::kFinished;
  return Ref<ShardTask>(std::move(task));
}

void RecordCopiesOf(Draft& draft, const ShardJob& job, const ShardTask& task,
                    const AdvanceTask& command, const EntryContext& entry) {
  if (command.to == TaskStep::kCopy) {
    return RecordCopy(draft, task.shard, task.destination, CopyOrigin::kUnfinished, entry);
  }
  if (command.to != TaskStep::kFinished) return;
  // Record these as surplus, which the sweep never merges: an undone destination's extra values may
  // be a missed delete, and a copy skips kDiscard only if it has more than its source.
  const bool is_undone = command.from == TaskStep::kWithdraw ||
                         (command.owners && command.owners->remove == task.destination);
  if (is_undone || command.from == TaskStep::kCopy) {
    RecordCopy(draft, task.shard, task.destination, CopyOrigin::kSurplus, entry);
  } else if (job.kind == JobKind::kSweep && command.result == TaskResult::kRefused) {
    DropCopyRecord(draft, task.shard, task.source);  // The copy becomes a stray.
  } else if (task.kind == TaskKind::kRefill && command.from == TaskStep::kClear &&
             command.result == TaskResult::kRefused &&
             draft.internal.feature_level >= FeatureLevel::kDatabaseMoves) {
    DropCopyRecord(draft, task.shard, task.destination);  // The sweep must not merge it either.
  }
}

}  // namespace

std::string ClippedJobText(const std::string& text) {
  if (text.size() <= kJobTextBytesMax) return text;
  std::size_t size = kJobTextBytesMax;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80U) --size;
  return text.substr(0, size);
}

std::expected<ShardJob, Outcome> ActiveJob(const Draft& draft, JobId id) {
  const ShardJob* job = FindJob(JobsOf(draft.internal), id);
  if (job == nullptr) return std::unexpected(Rejected(JobLabel(id) + " not found"));
  if (HasEnded(job->state)) return std::unexpected(Rejected(JobLabel(id) + " has ended"));
  return *job;
}

void StoreJob(Draft& draft, ShardJob job, const EntryContext& entry) {
  const JobId id = job.id;
  const bool ends = job.progress().unfinished == 0;
  if (ends) job.state = FinalJobState(job);
  job.advanced_at = entry.wall_now.unix_nanos;
  ShardJobs next = JobsOf(draft.internal);
  if (id > next.last_id) {
    next.last_id = id;
    next.jobs.emplace_back(std::move(job));
  } else {
    *std::ranges::find(next.jobs, id, [](const Ref<ShardJob>& each) { return each->id; }) =
        Ref<ShardJob>(std::move(job));
  }
  if (ends) TrimJobHistory(next.jobs, id);
  draft.internal.shard_jobs = std::make_shared<const ShardJobs>(std::move(next));
}

Outcome ApplyTo(Draft& draft, const StartJob& command, const EntryContext& entry) {
  const ShardJobs& jobs = JobsOf(draft.internal);
  for (const Ref<ShardJob>& job : jobs.jobs) {
    if (!command.request.empty() && job->request == command.request) return {"", job->id.value()};
  }
  if (std::string why = WhyJobCannotStart(jobs, command, draft.internal.feature_level);
      !why.empty()) {
    return Rejected(std::move(why));
  }
  std::vector<Ref<ShardTask>> tasks;
  tasks.reserve(command.tasks.size());
  for (const ShardTask& task : command.tasks) {
    ShardTask queued{task.shard,
                     KindOf(task),
                     task.source,
                     task.destination,
                     task.replaced,
                     task.bytes,
                     ClippedJobText(task.reason)};
    queued.move = task.move;
    tasks.emplace_back(std::move(queued));
  }
  std::vector<DatabaseMove> moves = command.moves;
  for (DatabaseMove& move : moves) move.phase = MovePhase::kCopying;
  const JobId id = jobs.last_id.Next();
  StoreJob(draft,
           {.id = id,
            .kind = command.kind,
            .description = ClippedJobText(command.description),
            .request = command.request,
            .grace = command.grace,
            .absent = command.absent,
            .started_at = entry.wall_now.unix_nanos,
            .tasks = ShardTasks::FromVector(std::move(tasks)),
            .moves = std::move(moves),
            .disks_as_of = command.disks_as_of},
           entry);
  return {"", id.value()};
}

Outcome ApplyTo(Draft& draft, const SetJobState& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.state < JobState::kRunning || HasEnded(command.state)) {
    return Rejected("a job can only be paused, resumed or cancelled");
  }
  if (job->state == command.state) return {};
  if (job->state == JobState::kCancelling) return Rejected(JobLabel(job->id) + " is cancelled");
  job->state = command.state;
  if (command.state == JobState::kCancelling) {
    std::vector<std::uint32_t> moves(job->moves.size());
    std::iota(moves.begin(), moves.end(), 1U);
    AbandonMoves(draft, *job, moves, TaskResult::kCancelled, "", entry);
    job->tasks.Transform([](const JobProgress& part) { return part.unfinished == 0; },
                         [](const Ref<ShardTask>& task) {
                           if (task->step == TaskStep::kFinished) {
                             return Edit<Ref<ShardTask>>::Keep();
                           }
                           return Edit<Ref<ShardTask>>::Replace(CancelledTask(*task));
                         });
  }
  StoreJob(draft, std::move(*job), entry);
  return {};
}

Outcome ApplyTo(Draft& draft, const CancelTask& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.task >= job->tasks.size()) return Rejected("task not found");
  const ShardTask task = *job->tasks.at(command.task);
  if (task.step == TaskStep::kFinished) return Rejected("the task has ended");
  if (ActiveMoveOf(*job, task) != nullptr && IsAwaitedByMove(task)) {
    AbandonMoves(draft, *job, {task.move}, TaskResult::kCancelled,
                 "the database stays where it is, because the task for shard " +
                     std::to_string(task.shard.value()) + " was cancelled",
                 entry);
  } else {
    job->tasks.Set(command.task, CancelledTask(task));
  }
  StoreJob(draft, std::move(*job), entry);
  return {};
}

Outcome ApplyTo(Draft& draft, const AdvanceTask& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.task >= job->tasks.size()) return Rejected("task not found");
  ShardTask task = *job->tasks.at(command.task);
  if (task.step != command.from || task.step == TaskStep::kFinished) {
    return Rejected("the task is at another step");
  }
  const bool adds_owner = command.owners && command.owners->add != NodeId();
  if (task.result != TaskResult::kNone && (command.result == TaskResult::kNone || adds_owner)) {
    return Rejected("the task is being undone");
  }
  if (command.to == command.from) return {};
  if (task.step == TaskStep::kQueued && command.to != TaskStep::kFinished &&
      GapsOf(draft.internal).FindRunning(task.shard) != nullptr) {
    return Rejected("a delete is running in the shard");
  }
  if (command.owners) {
    // Earlier levels took the drop of an absent source for a merge too.
    const bool is_merged =
        draft.internal.feature_level < FeatureLevel::kEvidence
            ? task.kind == TaskKind::kDrop && command.owners->remove == task.source
            : DisownsMergedCopy(task, command);
    Outcome changed = ChangeOwnersForTask(draft, *job, task, *command.owners, is_merged, entry);
    if (!changed.ok()) return changed;
  }
  RecordCopiesOf(draft, *job, task, command, entry);
  if (StoredKind(task.kind) == TaskKind::kRepair && command.result == TaskResult::kDone) {
    DropVerdict(draft, task.shard);
  }
  LiftProvenMarks(draft, *job, task, command, entry);
  // kWithdraw must know that the destination has never owned its copy.
  if (command.to != TaskStep::kWithdraw || !HasWaitingCopy(task)) task.wait = TaskWait::kNone;
  task.step = command.to;
  task.result = command.result;
  task.detail = ClippedJobText(command.detail);
  task.missing_values = command.missing_values;
  task.differing_values = command.differing_values;
  if (draft.internal.feature_level >= FeatureLevel::kDoubts) {
    task.is_behind = task.is_behind || command.is_behind;
  }
  UpdateJoinDoubt(draft, task, entry);
  job->tasks.Set(command.task, Ref<ShardTask>(task));
  if (ActiveMoveOf(*job, task) != nullptr && !IsAwaitedByMove(task))
    UpdateMoveAfterTask(draft, *job, task, entry);
  StoreJob(draft, std::move(*job), entry);
  return {};
}

Outcome ApplyTo(Draft& draft, const RefillReplica& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.task >= job->tasks.size()) return Rejected("task not found");
  ShardTask task = *job->tasks.at(command.task);
  if (StoredKind(task.kind) != TaskKind::kRepair || task.step != TaskStep::kMerge ||
      task.result != TaskResult::kNone || command.source == command.destination) {
    return Rejected("the task is no running repair");
  }
  const ChangeShardOwners disown{.shard = task.shard,
                                 .remove = command.destination,
                                 .required = {command.source, command.destination}};
  Outcome changed = ChangeOwnersForTask(draft, *job, task, disown, /*is_merged=*/false, entry);
  if (!changed.ok()) return changed;
  task.source = command.source;
  task.destination = command.destination;
  task.step = TaskStep::kClear;
  job->tasks.Set(command.task, Ref<ShardTask>(std::move(task)));
  StoreJob(draft, std::move(*job), entry);
  return {};
}

}  // namespace almanac::model
