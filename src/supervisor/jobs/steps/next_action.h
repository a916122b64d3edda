// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The protocol that moves, heals and repairs a shard under writes, as one pure function
// (decision 0034).
//
// Layer: supervisor/jobs/steps. No clock, no I/O.
//
// A *task* is the work on one shard. It passes through *steps* (model::TaskStep), and its current
// step is in the replicated state. A step is a sequence of *operations*, most of which are requests
// to data nodes. The result of an operation is an *observation*. Only the leader's memory holds
// the observations (StepMemory).
//
// NextAction() reads the task and its observations, and returns one *action*: an operation to
// perform, a command to commit, or a retry. The *driver* (job_driver.h) carries out the action, and
// calls NextAction() again.
//
// A *donor* is an owner from which a task reads values. An *upload* copies a shard's files, whereas
// a *merge* compares two copies and writes individual values. After a change of owners, a *barrier*
// proves that the data nodes know the change, and the *grace* is the wait for writes that they had
// routed before it.
//
// For example, a task moves a shard from its only owner A to B, while clients write to it:
//
//   step      owners  work
//   kQueued   A       None.
//   kClear    A       Check that B has no copy, and that no writes are queued for one.
//   kCopy     A       Upload A's files to B, check them, and merge what A has received since,
//                     in *rounds*, until a round is short (round_steps.cc).
//   kAdmit    A, B    After a barrier, merge A's newest values, because B now answers queries.
//   kCatchUp  A, B    After a barrier and the grace, merge until B lacks nothing.
//   kRetire   B       After a barrier and the grace, wait until no writes are queued for A's copy.
//                     Then prove by another merge that B has all its points.
//   kDelete   B       Delete A's copy, unless it has changed since that proof.
//
// The step kClear takes these calls:
//
//   StepMemory::seen                  NextAction() returns
//   empty                             the operation kHandoff for B
//   kHandoff: kOk                     the operation kList for B
//   kHandoff: kOk, kList: kUnlisted   the operation kProbe for B
//   the same, and kProbe: kOk         the command AdvanceTask, to kCopy
//
// If the leader crashes after the second call, the next leader finds the task at kClear with no
// observations, and begins again with kHandoff. Every operation must therefore be safe to repeat.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/jobs/database_moves.h"
#include "model/jobs/shard_commands.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor {

/// A task, with the version of the metadata from which its action is decided.
struct TaskInCluster {
  const model::Cluster& cluster;
  const model::ShardJob& job;
  std::size_t position;

  [[nodiscard]] const model::ShardTask& task() const { return *job.tasks.at(position); }
};

/// One effect on the task's shard. Every operation can be repeated.
struct ShardOperation {
  enum class Kind : std::uint8_t {
    kBarrier,  ///< The data nodes have installed the task's last change of owners.
    kGrace,    ///< Writes that were routed before now have landed.
    kHandoff,  ///< No data node has writes queued for the copy on `node`.
    kList,     ///< Whether `node` lists the shard.
    /// Reserves `node`: no other task uploads to it, deletes on it or makes it an owner. The turn
    /// ends when the task waits, which also drops this observation and all later ones. It
    /// also reserves `target`, if that is set.
    kTurn,
    kWindow,  ///< Deleting on `node` now cannot hide series (removal_window.h).
    kRank,    ///< Whether another owner's copy is a better one to upload than that on `node`.
    kProbe,   ///< `node` has no copy, not even an unlisted one. Leaves an empty copy there.
    kUpload,  ///< Copies the files from `node` to `target`, whose copy is empty or absent.
    kMerge,   ///< Compares `node` with `target`, and writes to `target` as `mode` says.
    kRemove,  ///< Deletes the files on `node`, which is no owner.
    /// Checks the index of the copy on `node`, which is also the `target`. Repairs it unless `mode`
    /// is kCompare.
    kIndex,
    /// Repairs the indexes of the shards of `databases` on `node` that took writes during the job.
    kIndexesAfterDeletion,
    kConfirm,      ///< `node` responds, and runs on its recorded disk.
    kIdentify,     ///< No owner apart from `node` runs on an unidentified disk.
    kVerify,       ///< Verifies the shard (job_verdicts.h). It never fails.
    kVerifyLater,  ///< The same, but only after the task, and after the job's uploads.
  };
  /// Which nodes must respond to a barrier or to a check of the handoff queues.
  enum class Reach : std::uint8_t { kRunningNodes, kAllButAbsent, kAllNodes };
  /// What a merge is for, beyond its mode.
  enum class Purpose : std::uint8_t {
    kPlain,
    kProof,          ///< Proves that the copy on `node` may be deleted. Also on that kRemove.
    kCheckUpload,    ///< Looks for values in the upload on `node` that its donor `target` lacks.
    kMergeOrUpload,  ///< Ends with kNeedsUpload if `target` lacks too much to merge.
    kRound,          ///< See copies::MergeOptions::is_round.
  };
  Kind kind = Kind::kBarrier;
  NodeId node{};
  NodeId target{};
  copies::Mode mode = copies::Mode::kAddMissing;
  Purpose purpose = Purpose::kPlain;
  Reach reach = Reach::kRunningNodes;
  bool omits_tombstoned = false;  ///< kUpload.
  std::string version{};          ///< kRemove with kProof: delete only this version of the copy.
  bool counts_surplus = false;    ///< kMerge: also counts what `node` lacks.
  bool is_provisional = false;    ///< kMerge: see copies::MergeOptions.
  /// kMerge: this task has created the copy on `node`, so the copy has no older files.
  /// kRemove: the probe has created it, and it must still be empty.
  bool is_own_copy = false;
  bool distrusts_log = false;         ///< kMerge: see copies::MergeOptions.
  std::set<std::string> databases{};  ///< kIndexesAfterDeletion.
  /// kTurn: also reserves merge-write-rate, so that no other busy shard has its rounds meanwhile.
  bool takes_merge_turn = false;
  bool samples_differences = false;  ///< kMerge: see copies::MergeOptions.
  friend bool operator==(const ShardOperation&, const ShardOperation&) = default;
};

/// What an operation found.
struct ShardObservation {
  enum class Code : std::uint8_t {
    kOk,
    kNotYet,        ///< The node's shared listing cannot be renewed yet; retry after `pause`.
    kUnlisted,      ///< `node` has no such shard. Its copy is unknown, not empty.
    kHidden,        ///< kHandoff: a node does not show its queues.
    kQueued,        ///< kHandoff: a queue still exists.
    kOutOfWindow,   ///< kWindow: a deletion now could hide series.
    kChanged,       ///< kRemove: the copy or the owners have changed since the proof.
    kTombstones,    ///< kUpload: the source has deletes that it has yet to compact.
    kCut,           ///< kUpload: it was cut, because it stalled the writes on `target`.
    kNeedsUpload,   ///< kMerge: `target` lacks too much for a merge, and needs an upload.
    kTypeConflict,  ///< kMerge: the copies give a field different types. The rest was merged.
    kNodeDown,      ///< kUpload, kMerge: `node` does not respond.
    kUnflushed,     ///< kUpload, kMerge: `node` responds, but cannot flush or stream the shard.
    kFailed,        ///< Anything else that a retry may change.
    kExhausted,     ///< kUpload: `target` has not accepted this job's last uploads.
    kRefused,       ///< Needs an operator.
  };
  ShardOperation operation{};
  Code code = Code::kOk;
  std::string reason{};
  Duration pause{};              ///< kNotYet.
  Duration down_for{};           ///< How long the node that caused a failure has been down.
  std::uint64_t node_bytes = 0;  ///< kList: the size of all copies on the node.
  std::uint64_t copy_bytes = 0;  ///< kList. For kUpload, what it sent, even if it failed.
  NodeId best{};                 ///< kRank.
  copies::MergeReport merge{};
  copies::IndexReport index{};  ///< kIndex.
  Duration took{};
  Duration window_opens_in{};  ///< kOutOfWindow: set if the start of a shard group is a cause.
  bool may_have_opened_copy = false;  ///< kProbe.
  bool has_touched_target = false;    ///< kUpload.
  bool is_donor_behind = false;       ///< A tail: the copy that it has read lacks points itself.
};

/// Why a task waits. Each cause has its own bound.
enum class WaitCause : std::uint8_t { kNone, kNode, kTombstones, kWindow, kDisk, kCut };

/// What the leader has done in a task's current step. Losing it only repeats the step.
struct StepMemory {
  std::vector<ShardObservation> seen{};
  /// The number of values that this step has merged. ShardTask::missing_values does not include
  /// them yet.
  std::uint64_t written = 0;
  unsigned rounds = 0;       ///< Restarts of the step that no failure caused.
  unsigned cut_uploads = 0;  ///< Those that ended with kCut.
  /// The time spent on failed attempts and the pauses after them.
  std::map<WaitCause, Duration> waited{};
  /// The destination holds a finished upload in which no comparison has found a fault.
  bool has_upload = false;
  /// At kClear: a probe may have left a copy open, which is empty or has points of unknown age.
  bool may_have_opened_copy = false;
  /// The node on which the probe has left an empty copy that no upload has touched. While that copy
  /// stays empty, Add() records it as unlisted. Lasts into kCopy and kDiscard.
  NodeId probed{};
  /// At kClear: the same for a probe that has created its copy, and waits for a listing.
  NodeId half_probed{};
  /// An upload has reached the destination, so its copy is this task's. Until then, it may have
  /// files that were put there after the probe. Lasts into kDiscard.
  bool has_sent_files = false;
  /// The driver's gate lets the task join without its move.
  bool joins_alone = false;
  /// The driver's gate lets a refill copy its shard, but not join yet.
  bool copies_ahead = false;
  /// At kReady: this leader has merged the waiting copy, and the job was not paused since.
  bool is_merged = false;
  /// At kReady: that merge wrote values, so the copy falls behind while it waits.
  bool is_busy = false;
  /// At kReady: the driver asks for more rounds, because the database is about to join.
  bool must_refresh = false;
  unsigned refreshes = 0;
  /// At kAdmit: an earlier leader began the step, so the newest values are long overdue.
  bool is_inherited = false;

  // These outlast the step.
  unsigned replaced_copies = 0;  ///< How often a waiting copy had to be copied again.
  std::set<NodeId> created{};    ///< The task created the shard on these nodes.
  NodeId donor{};                ///< Sent the last upload.
  /// An owner that has too many additional values for a merge. The next upload comes from it.
  NodeId fuller{};
  bool has_uploaded_again = false;  ///< Catch-up has gone back to replace the destination's copy.
  /// Identifies the version of the disk records under which the observations were made
  /// (model/conditions/evidence.h).
  LogIndex disks_as_of{};

  /// Call this before NextAction. If a disk of the task has changed, it forgets what was read, and
  /// returns true.
  bool ForgetIfDiskChanged(const TaskInCluster& at);
  /// Appends an observation.
  void Add(ShardObservation observation);
  /// What remains when the task goes from one step to another.
  [[nodiscard]] StepMemory After(model::TaskStep from, model::TaskStep to) &&;
  /// The same when the task stays at its step, and waits at another point.
  [[nodiscard]] StepMemory After(model::TaskWait from, model::TaskWait to) &&;
};

/// Forget all but the first `kept` observations, wait, and call NextAction again.
struct TaskRetry {
  std::size_t kept = 0;
  WaitCause cause = WaitCause::kNone;
  std::string reason{};  ///< Set if `cause` is not kNone.
  Duration pause{};      ///< Only for kNone; otherwise the driver chooses the pause.
};

/// After performing an operation, the caller adds its observation to the StepMemory.
using TaskAction = std::variant<ShardOperation, model::AdvanceTask, model::RefillReplica,
                                model::HoldTask, model::MoveDatabase, TaskRetry>;

/// The time that must lie between a deletion and the start of a shard group on the same node. A
/// task also waits this long for a node or a compaction.
[[nodiscard]] constexpr Duration LongGrace(Duration move_grace) { return move_grace * 10; }
/// How long a task retries before it gives up on a node. It outlasts a restart.
[[nodiscard]] Duration NodePatience(Duration move_grace);
/// How much longer a task waits for a node to compact a shard of this size.
[[nodiscard]] Duration CompactionTime(std::uint64_t bytes);
/// Replaces NodePatience for sweeps, comparisons and cancelled tasks, which are optional work.
inline constexpr std::chrono::seconds kBriefPatience{5};

/// The reason of the task of `remove-shard`. That command resolves conflicts, so its task drops a
/// copy even if its values differ from those of the other owners.
inline constexpr std::string_view kRemovalRequested = "requested";

/// The next action for an unfinished task.
[[nodiscard]] TaskAction NextAction(const TaskInCluster& at, const StepMemory& memory,
                                    Duration move_grace, std::uint64_t capacity_percent = 100);

}  // namespace almanac::supervisor
