// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Predicates and accessors for the tasks of a DatabaseMove (shard_task.h).
//
// Layer: model. Pure.
#pragma once

#include "model/jobs/shard_jobs.h"

namespace almanac::model {

/// The move that the task belongs to. Null if it has none, or if that move has ended or was
/// abandoned.
[[nodiscard]] inline const DatabaseMove* ActiveMoveOf(const ShardJob& job, const ShardTask& task) {
  if (task.move == 0 || task.move > job.moves.size()) return nullptr;
  const DatabaseMove& move = job.moves[task.move - 1];
  return move.phase < MovePhase::kEnded ? &move : nullptr;
}

/// Whether the move must still wait for this task: the task is not being undone, and its source has
/// not been removed from the owners.
[[nodiscard]] inline bool IsAwaitedByMove(const ShardTask& task) {
  return task.result == TaskResult::kNone && task.step < TaskStep::kRetire;
}

/// Whether the task has made its destination an owner, and has not ended its catch-up.
[[nodiscard]] inline bool HasJoined(const ShardTask& task) {
  return task.step == TaskStep::kAdmit || task.step == TaskStep::kCatchUp;
}

/// Whether the destination holds a finished copy, but is not an owner yet.
[[nodiscard]] inline bool HasWaitingCopy(const ShardTask& task) {
  return task.wait == TaskWait::kCopied || task.wait == TaskWait::kReady;
}

/// The owner that a task of a move removes, or 0.
[[nodiscard]] inline NodeId LeavingNodeOf(const ShardTask& task) {
  return task.kind == TaskKind::kAdd ? task.replaced : task.source;
}

}  // namespace almanac::model
