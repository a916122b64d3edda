// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Helpers that the commands on shard jobs share, and the functions by which other commands affect
// database moves.
//
// Layer: model. Only Apply() uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "model/apply/draft.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::model {

// apply_job.cc
/// Shortens `text` to the length that a job may store, without splitting a UTF-8 character.
[[nodiscard]] std::string ClippedJobText(const std::string& text);
/// Returns a copy of the job, or a rejection if the job is unknown or has ended.
[[nodiscard]] std::expected<ShardJob, Outcome> ActiveJob(const Draft& draft, JobId id);
/// Stores a new or changed job, and ends it if no task is left.
void StoreJob(Draft& draft, ShardJob job, const EntryContext& entry);

// apply_placement.cc
/// Raises NodeMarks::new_homes, if the free space of any node is known.
void CountNewHome(Draft& draft, NodeId node);

/// Sets NodeMarks::has_unknown_copies, unless the node has left the cluster.
void MarkUnknownCopies(Draft& draft, NodeId node);

// apply_database_moves.cc. The caller stores `job`.
/// Undoes these moves, if they are active: removes the destinations from the owners, restores the
/// homes, and gives `result` and `why` to the tasks that have no result yet.
void AbandonMoves(Draft& draft, ShardJob& job, const std::vector<std::uint32_t>& moves,
                  TaskResult result, const std::string& why, const EntryContext& entry);
/// Call this when a task of an active move gets its result from a command on that task alone. It
/// abandons the move if the result requires that, and ends the move if no task of it is left.
void UpdateMoveAfterTask(Draft& draft, ShardJob& job, const ShardTask& task,
                         const EntryContext& entry);
/// Abandons the moves of all jobs that have copied a shard to the node, which has lost its disk.
/// Only for entries below the level kEvidence, where RevokeEvidence() takes over.
void AbandonMovesTo(Draft& draft, NodeId node, const EntryContext& entry);

// moving_groups.cc
/// How a new shard group takes part in the move of its database.
struct MovingGroup {
  JobId job{};
  /// The owners of the group's shard. If `is_complete` is false, these are the eligible homes of
  /// the move, and the caller adds more owners if there are too few.
  std::vector<NodeId> owners{};
  bool is_complete = false;
  std::vector<ShardTask> tasks{};  ///< To append to the job, once the shard has its id.
};
struct NewGroupPlace {
  const std::string& database;
  const RetentionPolicy& policy;
  UnixNanos time;
  std::size_t replicas;
  const std::vector<Node>& eligible;   ///< The nodes that may get new shards.
  const std::vector<NodeId>& avoided;  ///< The nodes that are silent or full.
};
/// Returns an empty value if the database is not moving.
[[nodiscard]] MovingGroup PlaceMovingGroup(const Draft& draft, const NewGroupPlace& place);
void AppendLateTasks(Draft& draft, MovingGroup group, ShardId shard, const EntryContext& entry);

}  // namespace almanac::model
