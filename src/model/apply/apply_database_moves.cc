// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of database_moves.h, and the undoing of a move.
//
// Layer: model.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/evidence_rules.h"
#include "model/apply/job_rules.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

using TasksWithPositions = std::vector<std::pair<std::size_t, ShardTask>>;

/// Returns the tasks of `moves` for which IsAwaitedByMove() is true, with their positions in the
/// job.
TasksWithPositions TasksOfMoves(const ShardJob& job, const std::set<std::uint32_t>& moves) {
  TasksWithPositions tasks;
  job.ForEachUnfinished([&](std::size_t position, const ShardTask& task) {
    if (IsAwaitedByMove(task) && moves.contains(task.move)) tasks.emplace_back(position, task);
    return false;
  });
  return tasks;
}

/// Whether the database's homes are still `homes`. The removal of a data node takes that node from
/// the homes, and the next shard group may append another one.
bool HasHomes(const Draft& draft, const std::string& database, std::vector<NodeId> homes) {
  const DatabaseHomes* rule = RulesOf(draft.internal).Find(database);
  std::vector<NodeId> stored = rule == nullptr ? std::vector<NodeId>() : rule->homes;
  const auto is_removed = [&](NodeId node) { return FindDataNode(draft.state, node) == nullptr; };
  if (draft.internal.feature_level >= FeatureLevel::kEvidence &&
      std::erase_if(homes, is_removed) > 0) {
    stored.resize(homes.size());
  }
  return stored == homes;
}

/// Stores the move's new homes, unless an operator has chosen other homes since the plan was made.
void StoreHomesOf(Draft& draft, const DatabaseMove& move, const EntryContext& entry) {
  const DatabaseHomes* stored = RulesOf(draft.internal).Find(move.database);
  if (stored != nullptr && stored->is_chosen && !HasHomes(draft, move.database, move.former_homes))
    return;
  ApplyTo(draft, SetHomes{{{.database = move.database, .homes = move.homes}}}, entry);
}

/// Returns whether `change` was accepted. One log entry changes many shards, so a change without
/// effect must not reset the `advances_index` that an earlier change has set.
bool ChangeOwnersInMove(Draft& draft, const ShardJob& job, ShardTask& task,
                        const ChangeShardOwners& change, const EntryContext& entry) {
  const bool advances_index = draft.advances_index;
  const bool is_merged = task.kind == TaskKind::kDrop && task.outcome == TaskResult::kNone &&
                         change.remove == task.source;
  const bool is_done = ChangeOwnersForTask(draft, job, task, change, is_merged, entry).ok();
  draft.advances_index = draft.advances_index || advances_index;
  return is_done;
}

/// Gives the task the result that explains why its owners could not be changed. The leader then
/// undoes the task.
void RecordOwnerChangeFailure(const Draft& draft, ShardTask& task) {
  const ShardPlace place = draft.shard_index.Find(draft.state.databases, task.shard);
  const bool is_live = place && place.group->is_live();
  task.result = is_live ? TaskResult::kOwnersChanged : TaskResult::kShardGone;
  task.detail = is_live ? "the source or the destination was removed during the move"
                        : "the shard expired or was dropped";
}

void JoinTask(Draft& draft, const ShardJob& job, ShardTask& task, const EntryContext& entry) {
  if (task.step != TaskStep::kCopy) return;
  if (!ChangeOwnersInMove(draft, job, task,
                          {.shard = task.shard, .add = task.destination, .required = {task.source}},
                          entry)) {
    return RecordOwnerChangeFailure(draft, task);
  }
  task.step = TaskStep::kAdmit;
  task.wait = TaskWait::kNone;
  UpdateJoinDoubt(draft, task, entry);
}

void ReleaseTask(Draft& draft, const ShardJob& job, ShardTask& task, const EntryContext& entry) {
  ChangeShardOwners leave{.shard = task.shard, .remove = LeavingNodeOf(task)};
  if (task.kind != TaskKind::kDrop) leave.required = {task.destination};
  if (!ChangeOwnersInMove(draft, job, task, leave, entry))
    return RecordOwnerChangeFailure(draft, task);
  task.result = std::exchange(task.outcome, TaskResult::kNone);
  task.step = task.result == TaskResult::kNone ? TaskStep::kRetire : TaskStep::kFinished;
  task.wait = TaskWait::kNone;
}

/// Starts to undo the task. If this function leaves its step unchanged, the leader undoes the task,
/// as after CancelTask.
void UndoTask(Draft& draft, const ShardJob& job, ShardTask& task, const EntryContext& entry) {
  if (task.step == TaskStep::kQueued) {
    task.step = TaskStep::kFinished;
  } else if (HasWaitingCopy(task)) {
    task.step = TaskStep::kWithdraw;
  } else if (HasJoined(task)) {
    // The destination stays if it has the last sound copy. Earlier levels ask only the source.
    const bool has_left =
        (draft.internal.feature_level >= FeatureLevel::kEvidence ||
         !DisksOf(draft.internal).IsDisplaced(task.shard, task.source)) &&
        ChangeOwnersInMove(
            draft, job, task,
            {.shard = task.shard, .remove = task.destination, .required = {task.source}}, entry);
    task.step = has_left ? TaskStep::kWithdraw : TaskStep::kFinished;
    task.wait = TaskWait::kNone;
    UpdateJoinDoubt(draft, task, entry);
  }
}

/// Whether the whole move is abandoned when one of its tasks ends with `result`. A job that
/// restores replicas keeps the replicas that it could copy, and a drain moves as many shards as it
/// can.
bool AbandonsMove(const ShardJob& job, const DatabaseMove& move, TaskResult result) {
  if (!IsFailure(result) || job.kind == JobKind::kHeal || !job.absent.empty()) return false;
  return job.kind != JobKind::kDrain ||
         (move.phase == MovePhase::kJoined && result != TaskResult::kRefused);
}

bool CanWaitAt(const ShardTask& task, TaskWait wait) {
  if (wait > TaskWait::kCaughtUp) return false;
  if (wait != TaskWait::kCaughtUp) return task.step == TaskStep::kCopy;
  return task.step == (task.kind == TaskKind::kDrop ? TaskStep::kMerge : TaskStep::kCatchUp);
}

}  // namespace

void AbandonMoves(Draft& draft, ShardJob& job, const std::vector<std::uint32_t>& moves,
                  TaskResult result, const std::string& why, const EntryContext& entry) {
  std::set<std::uint32_t> abandoned;
  SetHomes restored;
  for (const std::uint32_t number : moves) {
    DatabaseMove& move = job.moves.at(number - 1);
    if (move.phase >= MovePhase::kEnded) continue;
    abandoned.insert(number);
    if (move.phase == MovePhase::kJoined && HasHomes(draft, move.database, move.homes)) {
      restored.databases.push_back({.database = move.database, .homes = move.former_homes});
    }
    move.phase = MovePhase::kAbandoned;
  }
  if (abandoned.empty()) return;
  if (!restored.databases.empty()) ApplyTo(draft, restored, entry);
  for (auto& [position, task] : TasksOfMoves(job, abandoned)) {
    task.result = result;
    task.detail = ClippedJobText(why);
    UndoTask(draft, job, task, entry);
    job.tasks.Set(position, Ref<ShardTask>(std::move(task)));
  }
}

void UpdateMoveAfterTask(Draft& draft, ShardJob& job, const ShardTask& task,
                         const EntryContext& entry) {
  DatabaseMove& move = job.moves.at(task.move - 1);
  if (AbandonsMove(job, move, task.result)) {
    return AbandonMoves(draft, job, {task.move}, TaskResult::kCancelled,
                        "the database stays where it is, because the task for shard " +
                            std::to_string(task.shard.value()) + " has failed",
                        entry);
  }
  bool has_tasks = false;
  job.ForEachUnfinished([&](std::size_t, const ShardTask& other) {
    has_tasks = other.move == task.move && IsAwaitedByMove(other);
    return has_tasks;
  });
  if (has_tasks) return;
  if (move.phase == MovePhase::kCopying) StoreHomesOf(draft, move, entry);
  move.phase = MovePhase::kEnded;
}

void AbandonMovesTo(Draft& draft, NodeId node, const EntryContext& entry) {
  const std::vector<Ref<ShardJob>> jobs = JobsOf(draft.internal).jobs;
  for (const Ref<ShardJob>& stored : jobs) {
    std::vector<std::uint32_t> moves;
    stored->ForEachUnfinished([&](std::size_t, const ShardTask& task) {
      if (task.destination == node && ActiveMoveOf(*stored, task) != nullptr &&
          IsAwaitedByMove(task) && (HasWaitingCopy(task) || HasJoined(task))) {
        moves.push_back(task.move);
      }
      return false;
    });
    if (moves.empty()) continue;
    ShardJob job = *stored;
    AbandonMoves(draft, job, moves, TaskResult::kNodeFailed,
                 "the database stays where it is, because a destination has changed its disk",
                 entry);
    StoreJob(draft, std::move(job), entry);
  }
}

Outcome ApplyTo(Draft& draft, const HoldTask& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.task >= job->tasks.size()) return Rejected("task not found");
  ShardTask task = *job->tasks.at(command.task);
  const bool holds_refill = task.kind == TaskKind::kRefill && command.to <= TaskWait::kCopied &&
                            draft.internal.feature_level >= FeatureLevel::kEvidence;
  if (ActiveMoveOf(*job, task) == nullptr && !holds_refill) {
    return Rejected("the task belongs to no active move");
  }
  if (task.result != TaskResult::kNone) return Rejected("the task is being undone");
  if (task.wait != command.from || !CanWaitAt(task, command.to)) {
    return Rejected("the task is at another step");
  }
  if (command.outcome >= TaskResult::kCancelled) return Rejected("the outcome is no success");
  if (command.from == TaskWait::kReady && command.to == TaskWait::kCopied) {
    // The join was delayed, so every copy of the move must be merged again.
    for (auto& [position, other] : TasksOfMoves(*job, {task.move})) {
      if (other.wait != TaskWait::kReady) continue;
      other.wait = TaskWait::kCopied;
      job->tasks.Set(position, Ref<ShardTask>(std::move(other)));
    }
  }
  if (command.is_unknown_copy) MarkUnknownCopies(draft, LeavingNodeOf(task));
  task.wait = command.to;
  task.outcome = command.outcome;
  task.detail = ClippedJobText(command.detail);
  task.missing_values = command.missing_values;
  if (command.to == TaskWait::kReady && draft.internal.feature_level >= FeatureLevel::kDoubts) {
    task.is_behind = command.is_behind;
  }
  UpdateJoinDoubt(draft, task, entry);
  job->tasks.Set(command.task, Ref<ShardTask>(std::move(task)));
  StoreJob(draft, std::move(*job), entry);
  return {};
}

// A move can skip kJoined, if it only drops replicas or if its destinations have become owners one
// by one.
Outcome ApplyTo(Draft& draft, const MoveDatabase& command, const EntryContext& entry) {
  auto job = ActiveJob(draft, command.job);
  if (!job) return job.error();
  if (command.move == 0 || command.move > job->moves.size()) {
    return Rejected("the job has no such move");
  }
  DatabaseMove& move = job->moves[command.move - 1];
  if (command.phase <= move.phase || command.phase > MovePhase::kEnded) {
    return Rejected("the move is in another phase");
  }
  const bool joins = command.phase == MovePhase::kJoined;
  TasksWithPositions tasks = TasksOfMoves(*job, {command.move});
  for (const auto& [position, task] : tasks) {
    if (task.wait == TaskWait::kCaughtUp ||
        (joins && (task.wait == TaskWait::kReady || HasJoined(task)))) {
      continue;
    }
    return Rejected("the task for shard " + std::to_string(task.shard.value()) + " is not ready");
  }
  if (move.phase == MovePhase::kCopying) StoreHomesOf(draft, move, entry);
  move.phase = command.phase;
  for (auto& [position, task] : tasks) {
    if (joins) {
      JoinTask(draft, *job, task, entry);
    } else {
      ReleaseTask(draft, *job, task, entry);
    }
    job->tasks.Set(position, Ref<ShardTask>(std::move(task)));
  }
  StoreJob(draft, std::move(*job), entry);
  return {};
}

}  // namespace almanac::model
