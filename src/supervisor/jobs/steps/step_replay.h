// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The implementation of NextAction. Each step is written as a straight sequence of operations, and
// is replayed against the memory on every call: the first operation without an observation is the
// next action. If the metadata has changed so that the sequence differs, the step starts again.
//
// Layer: supervisor/jobs/steps. Pure.
#pragma once

#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/conditions/evidence.h"
#include "model/lookups.h"
#include "supervisor/jobs/steps/next_action.h"

namespace almanac::supervisor {

/// The limit on the tails before a join, and on those of a copy that waits for its database.
inline constexpr unsigned kTailsMax = 12;

class StepReplay {
 public:
  StepReplay(const TaskInCluster& at, const StepMemory& memory, Duration move_grace,
             std::uint64_t capacity_percent);
  [[nodiscard]] TaskAction Run() &&;

 private:
  using Kind = ShardOperation::Kind;
  using Reach = ShardOperation::Reach;
  using Purpose = ShardOperation::Purpose;
  using Code = ShardObservation::Code;
  using Codes = std::initializer_list<Code>;
  using Nodes = std::vector<NodeId>;
  using Owners = std::optional<model::ChangeShardOwners>;
  using Mode = copies::Mode;
  using TaskKind = model::TaskKind;
  using TaskResult = model::TaskResult;
  using TaskStep = model::TaskStep;
  using TaskWait = model::TaskWait;

  // A function that returns null, false or kInProgress has set the action; its caller returns.

  // fill_steps.cc
  void Clear();
  void BeginCopyIfAbsent();
  /// Deletes the probe's empty copy, if the task has one. That needs no removal window.
  [[nodiscard]] bool DropProbeCopy(Codes accepted = {});
  void Copy();
  [[nodiscard]] bool DropEarlierAttempt();
  /// How many values of the destination's copy a donor lacks. 0 if any donor has them all.
  [[nodiscard]] std::optional<std::uint64_t> CountSurplus();
  [[nodiscard]] bool Fits(std::uint64_t node_bytes);
  void UploadFromBestDonor();
  /// Gives a DROP, which also makes copies vanish, time to reach the metadata.
  void RefuseUnlessDropped(const std::string& why);
  void CompleteUpload(NodeId donor);
  /// Whether the donor has every value of the upload, according to `check`, which may be null.
  [[nodiscard]] bool IsUploadSound(const ShardObservation* check);
  void Admit();
  void CatchUp();
  /// Gives a copy that has joined early the values of a sound owner other than the source.
  [[nodiscard]] bool OverwriteFromOtherOwner();
  /// `why_incomplete`: why the destination may lack values; empty if it does not. `unconfirmed` is
  /// as in copies::MergeReport.
  void Leave(Code source, bool is_any_listed, const std::string& why_incomplete,
             const std::string& unconfirmed);

  // round_steps.cc
  /// What the destination lacks after the rounds. kBehind: writes have outrun them.
  enum class Lag : std::uint8_t { kInProgress, kShort, kBehind };
  /// Whether reading the shard takes long enough to justify more turns, and a verdict.
  [[nodiscard]] bool IsLarge() const;
  [[nodiscard]] bool TakeMergeTurn();
  /// Follows the merge `first` with rounds that compare, and returns the last of them all.
  [[nodiscard]] const ShardObservation* RepeatMerge(NodeId donor, const ShardObservation* first);
  /// Looks for values in the destination's copy that the donor lacks.
  [[nodiscard]] const ShardObservation* CheckUpload(NodeId donor, Codes accepted = {});
  /// Sends the donor's newest flushes until that is quick. `merge` is the last round, or null.
  [[nodiscard]] Lag SendTails(NodeId donor, const ShardObservation* merge);

  // move_steps.cc
  [[nodiscard]] bool IsInMove() const;
  [[nodiscard]] model::HoldTask HoldCommand(TaskWait to) const;
  void Hold(TaskWait to, Lag lag = Lag::kShort);
  /// Makes the destination an owner. In a move, it waits for the other tasks instead.
  void Join(Lag lag = Lag::kShort);
  /// Applies `leave`, and ends with `outcome`, or retires the source if that is kNone. In a move,
  /// it waits for the other tasks instead.
  void Release(TaskResult outcome, std::string detail, Owners leave);
  void MergeWaitingCopy();
  void ReplaceWaitingCopy(NodeId donor);
  void JoinDatabase();
  void ReleaseDatabase();
  [[nodiscard]] std::set<NodeId> DestinationsOfMove() const;
  /// The nodes that have got the points of the running sources that leave.
  [[nodiscard]] std::set<NodeId> HeirsOfMove() const;

  // retire_steps.cc
  enum class Spare : std::uint8_t { kInProgress, kUnlisted, kProven };
  void Drop();
  /// Whether a source that no longer lists its copy may be disowned.
  [[nodiscard]] bool MayDropUnlisted();
  /// Whether the values that differed between the source and `keeper` were only being overwritten.
  [[nodiscard]] bool AreDifferencesPassing(NodeId keeper);
  [[nodiscard]] bool IsShardLost() const;
  void Retire();
  void Erase();
  void Discard();
  /// At kDiscard: whether the destination's copy may be older than this task.
  [[nodiscard]] bool MayBeEarlierCopy() const;
  /// Ends a task that is being undone, and leaves the destination's copy to the sweep.
  void LeaveCopy(std::string detail);
  void Withdraw();
  /// Shows that the owners have every value of the copy on `node`, whose version it stores. With
  /// kCompare it writes nothing, and refuses a copy that has more.
  [[nodiscard]] Spare ProveSpare(NodeId node, Mode mode, Reach reach, std::string* version);
  /// The last part of ProveSpare(): takes the node's turn, and repeats `merge` as the proof.
  [[nodiscard]] Spare ProveInWindow(const Nodes& owners, ShardOperation merge,
                                    std::string* version);
  /// One merge into each owner. kProven only if none lacked a value.
  [[nodiscard]] std::optional<Spare> MergeIntoOwners(const Nodes& owners, ShardOperation merge,
                                                     std::string* version);
  /// Deletes a copy that never became an owner's, unless no owner lists the shard.
  [[nodiscard]] bool DeleteUnfinished(NodeId node);

  // index_steps.cc
  struct IndexFindings {
    bool is_any_listed = false;
    bool is_incomplete = false;  ///< An index still lacks series.
    std::string detail{};        ///< Empty if every index was complete.
  };
  /// Checks the index of each owner, and repairs it if the task is a repair.
  [[nodiscard]] std::optional<IndexFindings> CheckIndexes(const Nodes& owners);
  /// A deletion can drop series from the indexes of the node's other shards (removal_window.h). If
  /// the action ends the job's last task on its source, this repairs those indexes first.
  void CheckIndexesBeforeFinish();
  /// Verifies a large shard to which the task has added an owner, unless it takes writes.
  [[nodiscard]] bool Verify(Kind kind = Kind::kVerify);

  // repair_steps.cc
  struct ValueFindings {
    std::uint64_t missing = 0;
    std::uint64_t differing = 0;
    bool is_any_listed = false;
    std::string unconfirmed{};  ///< As in copies::MergeReport.
    std::string misdated{};
  };
  void MergeOwners();
  void FinishMerge(ValueFindings values, const IndexFindings& indexes);
  void UploadToOwner(NodeId from, NodeId to);

  // refill_steps.cc
  void DisownLostCopy();
  /// Whether catch-up starts a new upload if the destination lacks much of what `donor` has.
  [[nodiscard]] bool MayUploadAgainFrom(NodeId donor) const;
  void UploadAgainToDestination(NodeId donor);

  // disk_steps.cc
  [[nodiscard]] model::OwnerDisks OwnerDisks(const Nodes& absent) const;
  [[nodiscard]] bool IsDisplaced(NodeId node) const;
  [[nodiscard]] bool HasChangedSincePlan(NodeId node) const;
  /// Whether the values of this owner may be written to other nodes.
  [[nodiscard]] bool MayDonate(NodeId owner) const;
  /// Why the owners' disks do not allow the task; empty if they do.
  [[nodiscard]] std::string WhyDisksForbid() const;
  /// If the action disowns a node, checks the disks of the owners that remain.
  void CheckDisksBeforeDisowning();
  /// For the detail of a task that has retired its source: the writes that a change of disk may
  /// have cost. Mostly empty.
  [[nodiscard]] std::string PossibleLoss(bool has_proof) const;

  // step_replay.cc
  void RunStep();
  /// Whether the task cannot continue as planned; then the action is set.
  [[nodiscard]] bool FindObstacle();
  void GiveUpWithoutSource();
  void GiveUp(TaskResult result, const std::string& why);
  /// The observation, if its code is kOk or one of `accepted`.
  const ShardObservation* Ask(ShardOperation operation, Codes accepted = {});
  void OnFailure(const ShardObservation& seen);
  /// Retries from the last checkpoint, or gives up with `result` if the cause has lasted too long.
  void WaitOrGiveUp(WaitCause cause, const std::string& why, TaskResult result);
  [[nodiscard]] bool Barrier(Reach reach) {
    return Ask({.kind = Kind::kBarrier, .reach = reach}) != nullptr;
  }
  [[nodiscard]] bool Grace() { return Ask({Kind::kGrace}) != nullptr; }
  const ShardObservation* List(NodeId node) { return Ask({Kind::kList, node}, {Code::kUnlisted}); }
  [[nodiscard]] bool TakeTurn(NodeId node) { return Ask({Kind::kTurn, node}) != nullptr; }
  [[nodiscard]] bool TakeTurnToDelete(NodeId node) {
    return TakeTurn(node) && Ask({Kind::kWindow, node}) != nullptr;
  }
  [[nodiscard]] bool Delete(NodeId node) { return Ask({Kind::kRemove, node}) != nullptr; }
  [[nodiscard]] bool Delete(NodeId node, const std::string& version) {
    return Ask({.kind = Kind::kRemove,
                .node = node,
                .purpose = Purpose::kProof,
                .version = version}) != nullptr;
  }
  /// A failure repeats only the operations that follow.
  void Checkpoint() { checkpoint_ = next_; }

  [[nodiscard]] model::AdvanceTask Command(TaskStep to, Owners owners) const;
  void Advance(TaskStep to, Owners owners = std::nullopt);
  void Conclude(TaskStep to, TaskResult result, std::string detail, Owners owners);
  void Finish(TaskResult result, std::string detail, Owners owners = std::nullopt);
  [[nodiscard]] Owners Disown(NodeId node, Nodes required, bool is_unknown_copy) const;

  [[nodiscard]] Duration Waited(WaitCause cause) const;
  [[nodiscard]] bool IsOverdue(WaitCause cause) const;
  [[nodiscard]] bool IsOptional() const;
  [[nodiscard]] bool IsRecordedForSweep() const;
  [[nodiscard]] bool IsUndoing() const {
    return task_.step == TaskStep::kDiscard || task_.step == TaskStep::kWithdraw;
  }
  [[nodiscard]] bool IsRetiring() const {
    return task_.step == TaskStep::kRetire || task_.step == TaskStep::kDelete;
  }
  [[nodiscard]] bool IsAdmitted() const {
    return task_.step == TaskStep::kAdmit || task_.step == TaskStep::kCatchUp;
  }
  /// The operator has asked for `strays merge`, which is stored as a repair job.
  [[nodiscard]] bool MergesStray() const {
    return task_.kind == TaskKind::kRetire && job_.kind == model::JobKind::kRepair;
  }
  [[nodiscard]] bool IsShardLive() const { return shard_ && shard_.is_live; }
  /// The nodes' own statistics: losing them is better than a node that cannot be emptied.
  [[nodiscard]] bool IsExpendable() const;
  [[nodiscard]] bool Owns(NodeId node) const;
  [[nodiscard]] bool Exists(NodeId node) const;
  [[nodiscard]] std::string Address(NodeId id) const;
  [[nodiscard]] Nodes OwnersExcept(NodeId node, const Nodes& absent) const;
  /// The owners that can fill the destination.
  [[nodiscard]] Nodes SourceFirst() const;
  [[nodiscard]] Nodes DonorsWithFirst(NodeId first) const;
  /// The commands that merge or delete the copy on `node`.
  [[nodiscard]] std::string StrayAdvice(NodeId node) const;

  const model::Cluster& cluster_;
  const model::ShardJob& job_;
  const std::size_t position_;
  const model::ShardTask& task_;
  const StepMemory& memory_;
  const Duration move_grace_;
  const std::uint64_t capacity_percent_;
  const model::ShardView shard_;
  Nodes owners_;          ///< Those that are data nodes; empty if the shard is gone.
  std::size_t next_ = 0;  ///< The first observation that the replay has not used.
  std::size_t checkpoint_ = 0;
  TaskAction action_ = TaskRetry{0, WaitCause::kNode, "the task is at an unknown step"};
};

}  // namespace almanac::supervisor
