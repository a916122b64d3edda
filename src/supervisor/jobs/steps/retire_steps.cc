// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that delete a copy. Only Erase() and Discard() do so without a proof that every
// remaining owner has each of its values in flushed files.
#include "base/planted.h"
#include "base/text/quantities.h"
#include "model/conditions/disks.h"
#include "model/conditions/observations.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/move_tasks.h"
#include "supervisor/fitness/table.h"
#include "supervisor/jobs/steps/step_replay.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {
namespace {

/// The limit on consecutive proofs of a copy that keeps changing. After it, the task waits.
constexpr int kProofsMax = 5;

}  // namespace

void StepReplay::Drop() {
  const NodeId source = task_.source;
  if (!Owns(source)) return Advance(TaskStep::kRetire);
  const Nodes keepers = OwnersExcept(source, job_.absent);
  if (keepers.empty()) return Finish(TaskResult::kOwnersChanged, "no other owner is left");
  if (std::ranges::contains(job_.absent, source)) {
    return Release(TaskResult::kFilesKept, Address(source) + " is down, and keeps its files",
                   Disown(source, keepers, false));
  }
  bool is_unknown = false;
  for (const NodeId keeper : keepers) {
    const ShardObservation* pass = Ask({Kind::kMerge, source, keeper}, {Code::kUnlisted});
    if (pass == nullptr) return;
    is_unknown = is_unknown || pass->code == Code::kUnlisted;
    if (is_unknown && !MayDropUnlisted()) return;
    // The values of a copy from an old disk are known to be outdated.
    if (pass->merge.differing == 0 || task_.reason == kRemovalRequested || IsDisplaced(source) ||
        IsExpendable()) {
      continue;
    }
    if (!AreDifferencesPassing(keeper)) return;
  }
  Release(TaskResult::kNone, "", Disown(source, keepers, is_unknown));
}

// The order has checked what the source listed then. A copy that has vanished since may only have
// failed to open, and may hold points that no other owner has.
bool StepReplay::MayDropUnlisted() {
  const model::CopyStates& record = model::ObservationsOf(cluster_).copies;
  const bool removes_node =
      job_.kind == model::JobKind::kRemove && task_.reason != kRemovalRequested;
  const bool had_points =
      task_.bytes > datanode::kBytesWithoutAPointMax ||
      (removes_node && HasGoneUnlisted(model::StateOfCopy(record, task_.shard, task_.source)));
  if (!had_points || IsExpendable() || IsDisplaced(task_.source)) return true;
  RefuseUnlessDropped(Address(task_.source) +
                      " no longer lists its copy, which had points; if its log shows that the copy "
                      "failed to open, restart it");
  return false;
}

// A merge only adds values, so the source's side of a conflict would be lost. A client's overwrite
// reaches both owners within the grace, unless it is queued.
bool StepReplay::AreDifferencesPassing(NodeId keeper) {
  const NodeId source = task_.source;
  const auto compare = [&]() -> const ShardObservation* {
    for (const NodeId owner : {source, keeper}) {
      if (Ask({Kind::kHandoff, owner}, {Code::kHidden}) == nullptr) return nullptr;
    }
    return Ask(
        {.kind = Kind::kMerge, .node = source, .target = keeper, .samples_differences = true});
  };
  const ShardObservation* before = compare();
  if (before == nullptr) return false;
  if (before->merge.differing == 0) return true;
  const ShardObservation* after = Grace() ? compare() : nullptr;
  if (after == nullptr) return false;
  if (std::ranges::none_of(after->merge.difference_sample, [&](std::uint64_t hash) {
        return before->merge.difference_sample.contains(hash);
      })) {
    return true;
  }
  GiveUp(TaskResult::kRefused,
         fitness::WhyUnfit({fitness::Condition::kConflicting}, fitness::Purpose::kHeir,
                           Address(source), task_.shard));
  return false;
}

bool StepReplay::IsShardLost() const {
  const model::ShardNote* note = model::ObservationsOf(cluster_).notes.Find(task_.shard);
  return note != nullptr && note->presence == model::ShardPresence::kLost;
}

void StepReplay::Retire() {
  const NodeId node = task_.source;
  if (!Exists(node)) return Finish(TaskResult::kFilesKept, "the source was removed");
  // A stray may hold deleted points, which a merge would bring back. So it is only compared, unless
  // the operator asked for `strays merge`.
  const model::CopyRecord* record = model::CopyRecordsOf(cluster_).Find(task_.shard, node);
  const bool is_stray = task_.kind == TaskKind::kRetire && !MergesStray() &&
                        (record == nullptr || record->origin != model::CopyOrigin::kFormerOwner);
  std::string version;
  const Spare spare =
      ProveSpare(node, is_stray ? Mode::kCompare : Mode::kAddMissing, Reach::kAllNodes, &version);
  if (spare == Spare::kInProgress) return;
  const std::string loss = PossibleLoss(spare == Spare::kProven);
  if (task_.step == TaskStep::kDelete) {
    // kUnlisted: an earlier attempt deleted the copy, but did not commit the end of the task.
    if (spare == Spare::kUnlisted || (Delete(node, version) && Verify())) {
      Finish(TaskResult::kDone, loss);
    }
  } else if (spare == Spare::kProven) {
    Advance(TaskStep::kDelete);
  } else {
    Finish(TaskResult::kUnknownCopy,
           Address(node) + " does not list the shard: it was never written there, or failed to " +
               "open; no file was deleted" + (loss.empty() ? "" : "; " + loss),
           Disown(node, {}, task_.kind != TaskKind::kRetire));
  }
  if (auto* step = std::get_if<model::AdvanceTask>(&action_)) {
    step->has_proof = spare == Spare::kProven && task_.retired == model::RetiredCopy::kSound;
  }
}

void StepReplay::Erase() {
  const NodeId node = task_.source;
  if (!Exists(node)) return Finish(TaskResult::kNodeRemoved, "the node was removed");
  const bool is_requested = job_.kind != model::JobKind::kSweep;
  if (is_requested || !IsShardLive() ? TakeTurnToDelete(node) && Delete(node)
                                     : DeleteUnfinished(node)) {
    Finish(TaskResult::kDone, "");
  }
}

void StepReplay::Discard() {
  const NodeId node = task_.destination;
  if (Exists(node) && !Owns(node)) {
    // List first: the listing blocks until the node has finished indexing an interrupted upload.
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return;
    if (memory_.probed == node) {
      if (DropProbeCopy()) Finish(task_.result, task_.detail);
      return;
    }
    if (listed->code == Code::kUnlisted) return LeaveCopy(task_.detail);
    // An interrupted upload leaves an empty copy. To compare it would read the whole source.
    if (MayBeEarlierCopy() && listed->copy_bytes > datanode::kBytesWithoutAPointMax) {
      const std::optional<std::uint64_t> surplus = CountSurplus();
      if (!surplus) return;
      if (*surplus > 0) {
        return GiveUp(TaskResult::kRefused, "the copy has values that its source lacks");
      }
    }
    if (!(IsShardLive() ? DeleteUnfinished(node) : Delete(node))) return;
  }
  Finish(task_.result, task_.detail);
}

bool StepReplay::MayBeEarlierCopy() const {
  return task_.step == TaskStep::kDiscard && !memory_.has_sent_files && IsShardLive() &&
         !IsExpendable() && !Owns(task_.destination);
}

// The sweep deletes an unfinished copy without a comparison. If the last step disowns the
// destination, every feature level records its copy as surplus instead, even if it was no owner.
void StepReplay::LeaveCopy(std::string detail) {
  Finish(task_.result, std::move(detail),
         MayBeEarlierCopy() ? Disown(task_.destination, {}, false) : Owners());
}

// A destination that was an owner may hold the only copy of a point. A waiting copy took no writes,
// and may have missed a DELETE, so it is only compared.
void StepReplay::Withdraw() {
  const NodeId node = task_.destination;
  if (IsShardLive() && Exists(node) && !Owns(node)) {
    std::string version;
    const Mode mode = model::HasWaitingCopy(task_) ? Mode::kCompare : Mode::kAddMissing;
    const Spare spare = ProveSpare(node, mode, Reach::kAllNodes, &version);
    if (spare == Spare::kInProgress || (spare == Spare::kProven && !Delete(node, version))) return;
  }
  Finish(task_.result, task_.detail);
}

bool StepReplay::DeleteUnfinished(NodeId node) {
  // The owners of a lost shard can count as sound again, although they have only later points.
  if (IsShardLost() && !PLANTED(UploadOfLostShardDeleted)) {
    GiveUp(TaskResult::kRefused, "the shard is lost, and the unfinished copy on " + Address(node) +
                                     " may have its points; " + StrayAdvice(node));
    return false;
  }
  for (const NodeId owner : OwnersExcept(node, job_.absent)) {
    if (IsDisplaced(owner)) continue;
    const ShardObservation* listed = Ask({Kind::kList, owner}, {Code::kUnlisted, Code::kFailed});
    if (listed == nullptr) return false;
    if (listed->code == Code::kOk) return TakeTurnToDelete(node) && Delete(node);
  }
  WaitOrGiveUp(WaitCause::kNode,
               "no running owner lists the shard, so the copy on " + Address(node) + " is kept",
               TaskResult::kNodeFailed);
  return false;
}

// Merges only add missing values, because where values differ, the owners have the newer ones.
StepReplay::Spare StepReplay::ProveSpare(NodeId node, Mode mode, Reach reach,
                                         std::string* version) {
  const Nodes owners = OwnersExcept(node, reach == Reach::kAllNodes ? Nodes() : job_.absent);
  if (owners.empty()) {
    GiveUp(TaskResult::kNodeFailed, "the shard has no owner to merge the copy into");
    return Spare::kInProgress;
  }
  // Listing fails if the address reaches another node, whose copy must not be deleted instead.
  if (List(node) == nullptr) return Spare::kInProgress;
  // The record of a former owner ends when its node returns on an old disk. Only `strays merge`
  // then merges the copy.
  const model::NodeDisk* disk = model::DisksOf(cluster_).Find(node);
  if (disk != nullptr && disk->may_hold_deleted_points() && !MergesStray() &&
      model::CopyRecordsOf(cluster_).Find(task_.shard, node) == nullptr) {
    mode = Mode::kCompare;
  }
  ShardOperation merge{.kind = Kind::kMerge, .node = node, .mode = mode};
  merge.is_own_copy = memory_.created.contains(node);
  merge.distrusts_log = disk != nullptr && disk->kind == model::DiskKind::kNew &&
                        mode != Mode::kCompare &&
                        (task_.step == TaskStep::kClear || job_.kind == model::JobKind::kSweep ||
                         HasChangedSincePlan(node));
  // Merge now, so that queries see the copy's values during the waits below. A move skips this,
  // because its catch-up has just merged the source.
  const model::OwnerDisks disks = OwnerDisks({});
  const bool has_caught_up =
      task_.kind == TaskKind::kMove && IsRetiring() && !disks.are_all_displaced();
  if (!has_caught_up && MergeIntoOwners(owners, merge, version) == Spare::kInProgress) {
    return Spare::kInProgress;
  }
  // A proof shows only that the owners have each point. Old disks may have outdated values of them.
  if (disks.are_all_displaced() && disks.emptied.empty() && job_.kind != model::JobKind::kRepair &&
      task_.kind != TaskKind::kRepair) {
    GiveUp(
        TaskResult::kNodeFailed,
        Address(node) + " keeps its files, because every owner runs on an old disk; see `status`");
    return Spare::kInProgress;
  }
  Checkpoint();
  if (!Barrier(reach) || !Grace()) return Spare::kInProgress;
  Checkpoint();
  const ShardObservation* handoff =
      Ask({.kind = Kind::kHandoff, .node = node, .reach = reach}, {Code::kHidden});
  if (handoff == nullptr) return Spare::kInProgress;
  // A lost shard's points may be in files that its node has set aside, which no proof reads.
  // A disk that has replaced the one with those files cannot have them, and its refill must end.
  const bool is_other_disk =
      task_.kind == TaskKind::kRefill && disk != nullptr &&
      (disk->kind == model::DiskKind::kNew || disk->kind == model::DiskKind::kOld);
  const bool may_hide_points = IsShardLost() && !is_other_disk && !MergesStray() && !IsUndoing();
  if (handoff->code == Code::kHidden || may_hide_points) {
    const auto merged = MergeIntoOwners(owners, merge, version);
    if (merged == Spare::kInProgress || merged == Spare::kUnlisted) return *merged;
    const std::string why = !may_hide_points
                                ? handoff->reason
                                : "the shard is lost, and they may hold its points; see `status`, "
                                  "or accept the loss with give-up-shards " +
                                      std::to_string(task_.shard.value());
    GiveUp(TaskResult::kNodeFailed, Address(node) + " keeps its files: " + why);
    return Spare::kInProgress;
  }
  return ProveInWindow(owners, merge, version);
}

StepReplay::Spare StepReplay::ProveInWindow(const Nodes& owners, ShardOperation merge,
                                            std::string* version) {
  const NodeId node = merge.node;
  // Deleting an empty copy cannot drop series from the index, so it needs no removal window.
  // Otherwise each of a node's many refills would wait until the previous one had caught up.
  bool is_empty = false;
  if (task_.kind == TaskKind::kRefill) {
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return Spare::kInProgress;
    is_empty = listed->copy_bytes <= datanode::kBytesWithoutAPointMax;
  }
  // An upload to the new owner would block its listing, and Verify() would read its copy again.
  const bool reserves_heir = IsLarge() && IsRetiring() && Owns(task_.destination);
  if (reserves_heir && Ask({Kind::kTurn, node, task_.destination}) == nullptr) {
    return Spare::kInProgress;
  }
  if (!(is_empty ? TakeTurn(node) : TakeTurnToDelete(node))) return Spare::kInProgress;
  merge.purpose = Purpose::kProof;
  const std::size_t first_pass = next_;
  for (int proof = 0; proof < kProofsMax; ++proof) {
    const std::optional<Spare> spare = MergeIntoOwners(owners, merge, version);
    if (!spare) continue;
    // The proof of a large shard can use up the margin of the removal window.
    Duration took{};
    for (std::size_t i = first_pass; i < next_; ++i) took += memory_.seen[i].took;
    const bool is_late = spare == Spare::kProven && !is_empty && took > LongGrace(move_grace_) / 2;
    return is_late && Ask({Kind::kWindow, node}) == nullptr ? Spare::kInProgress : *spare;
  }
  WaitOrGiveUp(WaitCause::kNode, "the owners still lack values of the copy on " + Address(node),
               TaskResult::kNodeFailed);
  return Spare::kInProgress;
}

std::optional<StepReplay::Spare> StepReplay::MergeIntoOwners(const Nodes& owners,
                                                             ShardOperation merge,
                                                             std::string* version) {
  bool is_settled = true;
  for (const NodeId owner : owners) {
    merge.target = owner;
    // A copy that has opened without its files can be read only once the proof has reopened it.
    const ShardObservation* pass = merge.purpose == Purpose::kProof
                                       ? Ask(merge, {Code::kUnlisted})
                                       : Ask(merge, {Code::kUnlisted, Code::kUnflushed});
    if (pass == nullptr) return Spare::kInProgress;
    if (pass->code == Code::kUnflushed) return std::nullopt;
    if (pass->code == Code::kUnlisted) return Spare::kUnlisted;
    if (merge.mode == Mode::kCompare && pass->merge.missing > 0) {
      // Wait while writes are queued for the owner: they may be the values that it lacks.
      if (Ask({Kind::kHandoff, owner}, {Code::kHidden}) == nullptr) return Spare::kInProgress;
      GiveUp(TaskResult::kRefused, Address(merge.node) + " has a stray copy with " +
                                       FormatCount(pass->merge.missing, "value") +
                                       " that an owner lacks; " + StrayAdvice(merge.node));
      return Spare::kInProgress;
    }
    if (merge.purpose == Purpose::kProof && !pass->merge.unconfirmed.empty()) {
      WaitOrGiveUp(WaitCause::kNode, pass->merge.unconfirmed, TaskResult::kNodeFailed);
      return Spare::kInProgress;
    }
    // Keep the oldest version seen, so that any change during these merges blocks the deletion.
    if (owner == owners.front()) *version = pass->merge.source_version;
    is_settled = is_settled && pass->merge.IsSettled();
  }
  return is_settled ? std::optional(Spare::kProven) : std::nullopt;
}

}  // namespace almanac::supervisor
