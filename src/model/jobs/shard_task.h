// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The plain values of shard jobs: what a task does, how far it is, and how it ended.
//
// Layer: model. The enumerators' numbers are stored in log entries and snapshots.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/strong_id.h"

namespace almanac::model {

/// Starts at 1 and is never reused.
using JobId = StrongId<struct JobIdTag>;

/// The command that created a job. The tasks alone decide what happens.
enum class JobKind : std::uint32_t {
  kMove = 1,
  kRebalance,
  kDrain,
  kHeal,
  kRepair,
  kCompare,
  kCopy,    ///< copy-shard.
  kRemove,  ///< remove-shard and remove-data.
  kSweep,   ///< Started by the leader, for stray copies.
};

enum class JobState : std::uint32_t {
  kRunning = 1,
  kPaused,
  kCancelling,  ///< Tasks that had begun are being undone.
  kDone,
  kFailed,  ///< Every task has ended, and at least one failed.
  kCancelled,
};

enum class TaskKind : std::uint32_t {
  kMove = 1,  ///< From `source` to `destination`.
  kAdd,       ///< Copies `source` to `destination`; then disowns `replaced`, if set.
  kDrop,      ///< Merges the replica on `source` into the others, disowns and deletes it.
  kRepair,    ///< Merges all owners into each other.
  kCompare,   ///< Counts the differences between the owners; writes nothing.
  kRetire,    ///< Merges the copy on `source`, which is no owner, into the owners and deletes it.
  kErase,  ///< Deletes the copy on `source`, which is no owner, without a merge. Level kShardFiles.
  /// Restores the copy that `destination` has lost, from `source`. The start of the job has
  /// disowned that node. This number is never stored; see StoredKind().
  kRefill,
};

/// Whether such a task makes its `destination` an owner.
[[nodiscard]] constexpr bool AddsOwner(TaskKind kind) {
  return kind == TaskKind::kMove || kind == TaskKind::kAdd || kind == TaskKind::kRefill;
}

/// Whether such a task removes its `source` from the owners.
[[nodiscard]] constexpr bool DisownsSource(TaskKind kind) {
  return kind == TaskKind::kMove || kind == TaskKind::kDrop;
}

[[nodiscard]] constexpr bool ChangesOwners(TaskKind kind) {
  return AddsOwner(kind) || DisownsSource(kind);
}

/// A refill is stored, digested and named as a repair whose `replaced` is set.
[[nodiscard]] constexpr TaskKind StoredKind(TaskKind kind) {
  return kind == TaskKind::kRefill ? TaskKind::kRepair : kind;
}

enum class TaskStep : std::uint32_t {
  kQueued = 1,
  kClear,     ///< Retires what the destination still holds of the shard.
  kCopy,      ///< Fills the destination, which is no owner yet.
  kAdmit,     ///< "join": the destination is an owner, and gets the points written meanwhile.
  kCatchUp,   ///< Merges until the destination has every value.
  kMerge,     ///< Merges or compares owners: kDrop, kRepair and kCompare.
  kRetire,    ///< The copy is disowned, and is merged into the owners.
  kDelete,    ///< The copy was verified, and its files may be gone already.
  kDiscard,   ///< Undoes kCopy: deletes the destination's unfinished copy.
  kWithdraw,  ///< "unjoin", undoes kAdmit: the destination is disowned again, and is retired.
  kFinished,
};

enum class TaskResult : std::uint32_t {
  kNone = 0,
  // Successes.
  kDone,
  kShardGone,    ///< The shard expired or was dropped.
  kUnknownCopy,  ///< A node did not list its copy. Ownership changed; no file was touched.
  kFilesKept,    ///< Ownership changed, but the old copy could not be deleted safely.
  kDiffers,      ///< kCompare found differences.
  kCancelled,
  // Failures. No copy that counts was deleted.
  kRefused,        ///< The shard cannot be read or copied faithfully.
  kNodeRemoved,    ///< The source or the destination left the cluster.
  kOwnersChanged,  ///< The owners are not those that the task was planned for.
  kNodeFailed,     ///< A node did not respond, or kept rejecting the copy.
};

/// Where a task of a DatabaseMove waits for the move's other tasks.
enum class TaskWait : std::uint32_t {
  kNone = 0,
  kCopied,    ///< At kCopy: the destination holds a finished copy.
  kReady,     ///< At kCopy: that copy was merged once more, so the destination can join.
  kCaughtUp,  ///< At kCatchUp, or at kMerge for kDrop: the source can leave.
};

/// What is known about the copy that a task has disowned. From level kEvidence on.
enum class RetiredCopy : std::uint32_t {
  kUnknown = 0,
  kSound,  ///< It was not displaced, and its disk has not changed since.
  /// Every owner was emptied, and has got the copy's points. Later writes may be lost.
  kRestored,
};

/// The work on one shard. A planner sets the fields up to `reason`.
struct ShardTask {
  ShardId shard{};
  TaskKind kind = TaskKind::kMove;
  NodeId source{};
  NodeId destination{};
  NodeId replaced{};
  std::uint64_t bytes = 0;  ///< The shard's size when the task was planned.
  std::string reason{};

  TaskStep step = TaskStep::kQueued;
  TaskResult result = TaskResult::kNone;  ///< Set when the task ends, or begins to be undone.
  std::string detail{};                   ///< Explains the result.
  std::uint64_t missing_values = 0;       ///< Written by merges; for kCompare, found missing.
  std::uint64_t differing_values = 0;     ///< On two owners with different values.
  // From level kDatabaseMoves on.
  std::uint32_t move = 0;  ///< Its DatabaseMove in the job, counted from 1; 0: none. From the plan.
  TaskWait wait = TaskWait::kNone;
  /// With kCaughtUp: the task's result once the sources have left. With kNone, kRetire follows.
  TaskResult outcome = TaskResult::kNone;
  bool is_late = false;  ///< It was appended for a shard group that began during the job.
  RetiredCopy retired = RetiredCopy::kUnknown;
  /// Writes have outrun the merge, so the destination joins without the newest points. It ends when
  /// the task has caught up. From level kDoubts on.
  bool is_behind = false;

  friend bool operator==(const ShardTask&, const ShardTask&) = default;
};

/// The kind of a task that was read from the log or a snapshot.
[[nodiscard]] inline TaskKind KindOf(const ShardTask& stored) {
  const bool is_refill = stored.kind == TaskKind::kRepair && stored.replaced != NodeId();
  return is_refill ? TaskKind::kRefill : stored.kind;
}

enum class MovePhase : std::uint32_t {
  kCopying = 1,
  kJoined,     ///< The destinations own the shards, and so do the sources.
  kEnded,      ///< The sources have left.
  kAbandoned,  ///< The owners and the homes are as before.
};

/// The tasks of one job that change the owners of one database together.
struct DatabaseMove {
  std::string database{};
  std::vector<NodeId> homes{};         ///< Stored when the destinations join.
  std::vector<NodeId> former_homes{};  ///< Stored again if the move is abandoned.
  MovePhase phase = MovePhase::kCopying;

  friend bool operator==(const DatabaseMove&, const DatabaseMove&) = default;
};

/// Why a node may hold a copy of a shard that it does not own.
enum class CopyOrigin : std::uint32_t {
  kFormerOwner = 1,  ///< A job disowned the node. Late writes can still reach the copy.
  kUnfinished,       ///< A job began to fill the copy, which never became an owner's.
  kSurplus,          ///< As kUnfinished, but the copy has values that its source lacks.
};

struct CopyRecord {
  ShardId shard{};
  NodeId node{};
  CopyOrigin origin = CopyOrigin::kFormerOwner;
  std::int64_t recorded_at = 0;  ///< The leader's wall clock, in Unix nanoseconds.
  friend bool operator==(const CopyRecord&, const CopyRecord&) = default;
};

struct NodeLabel {
  std::string key;
  std::string value;
  friend bool operator==(const NodeLabel&, const NodeLabel&) = default;
};

/// What the cluster records about a data node outside the protocol's Data.
struct NodeMarks {
  NodeId node{};
  std::vector<NodeLabel> labels{};  ///< Sorted by key.
  bool is_draining = false;
  /// The node lost ownership of a copy that it did not list, so its disk may hold the only files.
  bool has_unknown_copies = false;
  std::uint64_t free_bytes = 0;  ///< From the last SetFreeSpace; 0 if unknown.
  std::uint64_t new_homes = 0;   ///< The databases whose home it has become since that command.
  friend bool operator==(const NodeMarks&, const NodeMarks&) = default;
};

}  // namespace almanac::model
