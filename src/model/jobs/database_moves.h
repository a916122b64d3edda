// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands that change the owners of a database as a whole (DatabaseMove in shard_task.h).
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "model/feature_level.h"
#include "model/jobs/shard_task.h"

namespace almanac::model {

/// Changes ShardTask::wait, the point at which a task waits for the other tasks of its move. The
/// task's step does not change. The command is rejected unless the task waits at `from`.
struct HoldTask {
  static constexpr int kType = 1056;
  static constexpr std::string_view kName = "HoldTask";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDatabaseMoves;
  JobId job{};
  std::uint64_t task = 0;  ///< Its position in the job.
  TaskWait from = TaskWait::kNone;
  TaskWait to = TaskWait::kNone;
  TaskResult outcome = TaskResult::kNone;  ///< As in ShardTask.
  std::string detail{};
  std::uint64_t missing_values = 0;  ///< As in AdvanceTask.
  bool is_unknown_copy = false;      ///< As in ChangeShardOwners, for the node that will leave.
  LogIndex disks_as_of{};            ///< See evidence.h.
  bool is_behind = false;            ///< Sets ShardTask::is_behind, if `to` is kReady.
};

/// Brings a move to its next phase: kJoined makes every destination an owner of its shard, and
/// kEnded removes every source from the owners. The command is rejected unless all tasks of the
/// move are ready for that phase.
struct MoveDatabase {
  static constexpr int kType = 1057;
  static constexpr std::string_view kName = "MoveDatabase";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDatabaseMoves;
  JobId job{};
  std::uint32_t move = 0;  ///< As in ShardTask.
  MovePhase phase = MovePhase::kJoined;
  LogIndex disks_as_of{};  ///< See evidence.h.
};

}  // namespace almanac::model
