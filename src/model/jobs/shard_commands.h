// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands for shard jobs, node labels and barriers.
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/feature_level.h"
#include "model/jobs/shard_task.h"

namespace almanac::model {

/// The outcome's value is the job's id. Rejected beyond the limits of shard_jobs.h, and if another
/// job is working on one of the shards. Tasks of one shard run in their order.
struct StartJob {
  static constexpr int kType = 1040;
  static constexpr std::string_view kName = "StartJob";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  JobKind kind = JobKind::kMove;
  std::string description{};
  std::vector<ShardTask> tasks{};
  std::int64_t grace = 0;        ///< Nanoseconds; 0 stands for the leader's move-grace.
  std::vector<NodeId> absent{};  ///< Dead nodes, which adding a replica does not wait for.
  std::string request{};         ///< If a listed job has this name, its id is the outcome instead.
  std::vector<DatabaseMove> moves{};  ///< From level kDatabaseMoves on.
  LogIndex disks_as_of{};             ///< See evidence.h.
};

/// Pauses (kPaused), resumes (kRunning) or cancels (kCancelling) a job that has not ended.
struct SetJobState {
  static constexpr int kType = 1041;
  static constexpr std::string_view kName = "SetJobState";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  JobId job{};
  JobState state = JobState::kRunning;
};

/// Adds an owner, removes one, or both at once. Rejected if the shard is gone, if `add` is no data
/// node, if a node in `required` is no owner, or if no owner would remain. Repeatable.
struct ChangeShardOwners {
  static constexpr int kType = 1042;
  static constexpr std::string_view kName = "ChangeShardOwners";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  ShardId shard{};
  NodeId add{};     ///< 0: none.
  NodeId remove{};  ///< 0: none.
  std::vector<NodeId> required{};
  bool is_unknown_copy = false;    ///< Sets NodeMarks::has_unknown_copies of `remove`.
  bool only_if_ownerless = false;  ///< Rejected if the shard has an owner.
  LogIndex disks_as_of{};          ///< See evidence.h. Unused inside another command.
};

/// Moves a task from one step to the next, together with the change of owners that belongs to it.
/// Rejected unless the task is at `from`. A cancelled task never adds an owner. With `to` equal to
/// `from` it changes nothing, and only proves that the proposer leads.
struct AdvanceTask {
  static constexpr int kType = 1043;
  static constexpr std::string_view kName = "AdvanceTask";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  JobId job{};
  std::uint64_t task = 0;  ///< Its position in the job.
  TaskStep from = TaskStep::kQueued;
  TaskStep to = TaskStep::kQueued;
  TaskResult result = TaskResult::kNone;
  std::string detail{};
  // Totals, which replace the task's.
  std::uint64_t missing_values = 0;
  std::uint64_t differing_values = 0;
  std::optional<ChangeShardOwners> owners{};
  LogIndex disks_as_of{};  ///< See evidence.h.
  /// Every owner has each value of the copy that the task retires. From level kEvidence on.
  bool has_proof = false;
  bool is_behind = false;  ///< Sets ShardTask::is_behind, if `to` is kAdmit or kCatchUp.
};

/// Cancels one task; the rest of its job continues.
struct CancelTask {
  static constexpr int kType = 1044;
  static constexpr std::string_view kName = "CancelTask";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  JobId job{};
  std::uint64_t task = 0;
};

/// Deletes the labels in `remove` from a data node, then sets those in `set`.
struct SetNodeLabels {
  static constexpr int kType = 1045;
  static constexpr std::string_view kName = "SetNodeLabels";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  NodeId node{};
  std::vector<NodeLabel> set{};
  std::vector<std::string> remove{};
};

/// Replaces all labels with those of a backup. Unknown nodes, and the other marks, are ignored.
struct RestoreNodeLabels {
  static constexpr int kType = 1046;
  static constexpr std::string_view kName = "RestoreNodeLabels";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  std::vector<NodeMarks> nodes{};
};

struct SetNodeDraining {
  static constexpr int kType = 1047;
  static constexpr std::string_view kName = "SetNodeDraining";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  NodeId node{};
  bool is_draining = false;
};

struct NodeSpace {
  NodeId node{};
  std::uint64_t free_bytes = 0;
  friend bool operator==(const NodeSpace&, const NodeSpace&) = default;
};

/// Replaces the coarse figures by which new databases get their homes. The others become unknown.
struct SetFreeSpace {
  static constexpr int kType = 1099;
  static constexpr std::string_view kName = "SetFreeSpace";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDefaults;
  std::vector<NodeSpace> nodes{};
};

/// Copies the leader's `[shards] zone-label` into the state, where placement reads it.
struct SetZoneLabel {
  static constexpr int kType = 1048;
  static constexpr std::string_view kName = "SetZoneLabel";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  std::string key{};
};

/// Creates the barrier database for `token` (barrier_database.h), without a retention policy, and
/// drops all earlier ones. A token of 0 only drops.
struct SetBarrier {
  static constexpr int kType = 1049;
  static constexpr std::string_view kName = "SetBarrier";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardJobs;
  std::uint64_t token = 0;
};

/// Drops these records of copies. A record that has changed since it was read stays.
struct ForgetCopies {
  static constexpr int kType = 1050;
  static constexpr std::string_view kName = "ForgetCopies";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::vector<CopyRecord> records{};
};

/// Makes a repair replace the copy on `destination` with the files of `source`: disowns
/// `destination`, and moves the task from kMerge to kClear.
struct RefillReplica {
  static constexpr int kType = 1051;
  static constexpr std::string_view kName = "RefillReplica";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  JobId job{};
  std::uint64_t task = 0;
  NodeId source{};
  NodeId destination{};
  LogIndex disks_as_of{};  ///< See evidence.h.
};

}  // namespace almanac::model
