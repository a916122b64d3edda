// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the tasks of a DatabaseMove (shard_task.h) have in common.
//
// Layer: model. Pure.
#pragma once

#include "model/jobs/shard_jobs.h"

namespace almanac::model {

/// The move that the task belongs to. Null if it has none, or if that move changes no more owners.
[[nodiscard]] inline const DatabaseMove* ActiveMoveOf(const ShardJob& job, const ShardTask& task) {
  if (task.move == 0 || task.move > job.moves.size()) return nullptr;
  const DatabaseMove& move = job.moves[task.move - 1];
  return move.phase < MovePhase::kEnded ? &move : nullptr;
}

/// Whether the task's move must wait for it: it is not being undone, and its source has not left.
[[nodiscard]] inline bool TakesPart(const ShardTask& task) {
  return task.result == TaskResult::kNone && task.step < TaskStep::kRetire;
}

/// Whether the task has made its destination an owner, and has not ended its catch-up.
[[nodiscard]] inline bool HasJoined(const ShardTask& task) {
  return task.step == TaskStep::kAdmit || task.step == TaskStep::kCatchUp;
}

/// Whether the destination holds a finished copy, but has never owned it.
[[nodiscard]] inline bool HasWaitingCopy(const ShardTask& task) {
  return task.wait == TaskWait::kCopied || task.wait == TaskWait::kReady;
}

/// The owner that a task of a move removes, or 0.
[[nodiscard]] inline NodeId LeavingNodeOf(const ShardTask& task) {
  return task.kind == TaskKind::kAdd ? task.replaced : task.source;
}

}  // namespace almanac::model
