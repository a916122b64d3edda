// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that delete a copy. Only Erase() and Discard() do so without a proof that every
// remaining owner has each of its values in flushed files.
#include "base/text/quantities.h"
#include "model/copy_records.h"
#include "server/shards/steps/step_replay.h"

namespace almanac::server {
namespace {

/// A copy that still changes after this many proofs has to wait.
constexpr int kProofsMax = 5;
/// The write that creates a shard takes 6 bytes of its log; a point takes more than this.
constexpr std::uint64_t kBytesWithoutAPointMax = 18;

}  // namespace

void StepReplay::Drop() {
  const NodeId source = task_.source;
  if (!Owns(source)) return Advance(TaskStep::kRetire);
  const Nodes keepers = OwnersExcept(source, job_.absent);
  if (keepers.empty()) return Finish(TaskResult::kOwnersChanged, "no other owner is left");
  if (std::ranges::count(job_.absent, source) > 0) {
    return Finish(TaskResult::kFilesKept, Address(source) + " is down, and keeps its files",
                  Disown(source, keepers, false));
  }
  bool is_unknown = false;
  for (const NodeId keeper : keepers) {
    const ShardObservation* pass = Ask({Kind::kMerge, source, keeper}, {Verdict::kUnlisted});
    if (pass == nullptr) return;
    is_unknown = is_unknown || pass->verdict == Verdict::kUnlisted;
  }
  Advance(TaskStep::kRetire, Disown(source, keepers, is_unknown));
}

void StepReplay::Retire() {
  const NodeId node = task_.source;
  if (!Exists(node)) return Finish(TaskResult::kFilesKept, "the source was removed");
  // Only `strays merge`, a repair job, is consent to merge a copy that was no former owner's.
  const model::CopyRecord* record = model::CopyRecordsOf(cluster_).Find(task_.shard, node);
  const bool is_stray = task_.kind == TaskKind::kRetire && job_.kind != model::JobKind::kRepair &&
                        (record == nullptr || record->origin != model::CopyOrigin::kFormerOwner);
  std::string version;
  const Spare spare =
      ProveSpare(node, is_stray ? Mode::kCompare : Mode::kAddMissing, Reach::kAllNodes, &version);
  if (spare == Spare::kInProgress) return;
  if (task_.step == TaskStep::kDelete) {
    // Unlisted: the copy was proved and removed before this step could be recorded as finished.
    if (spare == Spare::kUnlisted || Delete(node, version)) Finish(TaskResult::kDone, "");
  } else if (spare == Spare::kProven) {
    Advance(TaskStep::kDelete);
  } else {
    Finish(TaskResult::kUnknownCopy,
           Address(node) + " does not list the shard: it was never written there, or failed to " +
               "open; no file was deleted",
           Disown(node, {}, task_.kind != TaskKind::kRetire));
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
    // The listing blocks while the node still indexes an upload that was cut.
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return;
    const bool is_gone = listed->verdict == Verdict::kUnlisted ||
                         (IsShardLive() ? DeleteUnfinished(node) : Delete(node));
    if (!is_gone) return;
  }
  Finish(task_.result, task_.detail);
}

// The destination was an owner, so it may hold the only copy of a point.
void StepReplay::Withdraw() {
  const NodeId node = task_.destination;
  if (IsShardLive() && Exists(node) && !Owns(node)) {
    std::string version;
    const Spare spare = ProveSpare(node, Mode::kAddMissing, Reach::kAllNodes, &version);
    if (spare == Spare::kInProgress || (spare == Spare::kProven && !Delete(node, version))) return;
  }
  Finish(task_.result, "");
}

bool StepReplay::DeleteUnfinished(NodeId node) {
  for (const NodeId owner : OwnersExcept(node, job_.absent)) {
    const ShardObservation* listed =
        Ask({Kind::kList, owner}, {Verdict::kUnlisted, Verdict::kFailed});
    if (listed == nullptr) return false;
    if (listed->verdict == Verdict::kOk) return TakeTurnToDelete(node) && Delete(node);
  }
  WaitOrGiveUp(WaitCause::kNode,
               "no running owner lists the shard, so the copy on " + Address(node) + " is kept",
               TaskResult::kNodeFailed);
  return false;
}

// Never overwrites: the owners have the newer values.
StepReplay::Spare StepReplay::ProveSpare(NodeId node, Mode mode, Reach reach,
                                         std::string* version) {
  const Nodes owners = OwnersExcept(node, reach == Reach::kAllNodes ? Nodes() : job_.absent);
  if (owners.empty()) {
    GiveUp(TaskResult::kNodeFailed, "the shard has no owner to merge the copy into");
    return Spare::kInProgress;
  }
  // The listing shows whether the address is that of another node, such as an owner.
  if (List(node) == nullptr) return Spare::kInProgress;
  ShardOperation merge{.kind = Kind::kMerge, .node = node, .mode = mode};
  // A move has just merged its source. Any other copy may hold much, which queries should see
  // even while the deletion waits.
  const bool has_caught_up = task_.kind == TaskKind::kMove && IsRetiring();
  if (!has_caught_up && MergeIntoOwners(owners, merge, version) == Spare::kInProgress) {
    return Spare::kInProgress;
  }
  Checkpoint();
  if (!Barrier(reach) || !Grace()) return Spare::kInProgress;
  Checkpoint();
  const ShardObservation* handoff =
      Ask({.kind = Kind::kHandoff, .node = node, .reach = reach}, {Verdict::kHidden});
  if (handoff == nullptr) return Spare::kInProgress;
  if (handoff->verdict == Verdict::kHidden) {
    const auto merged = MergeIntoOwners(owners, merge, version);
    if (merged == Spare::kInProgress || merged == Spare::kUnlisted) return *merged;
    GiveUp(TaskResult::kNodeFailed, Address(node) + " keeps its files: " + handoff->reason);
    return Spare::kInProgress;
  }
  // A copy without series can hide none. The many that a refill has created would otherwise each
  // wait for the arrival of the one before.
  bool is_empty = false;
  if (IsRefillOfLostCopy(task_)) {
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return Spare::kInProgress;
    is_empty = listed->copy_bytes <= kBytesWithoutAPointMax;
  }
  if (!(is_empty ? TakeTurn(node) : TakeTurnToDelete(node))) return Spare::kInProgress;
  merge.purpose = Purpose::kProof;
  for (int proof = 0; proof < kProofsMax; ++proof) {
    if (const auto spare = MergeIntoOwners(owners, merge, version)) return *spare;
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
    const ShardObservation* pass = Ask(merge, {Verdict::kUnlisted});
    if (pass == nullptr) return Spare::kInProgress;
    if (pass->verdict == Verdict::kUnlisted) return Spare::kUnlisted;
    if (merge.mode == Mode::kCompare && pass->merge.missing > 0) {
      // The owner may be about to receive them.
      if (Ask({Kind::kHandoff, owner}, {Verdict::kHidden}) == nullptr) return Spare::kInProgress;
      GiveUp(TaskResult::kRefused, Address(merge.node) + " has a stray copy with " +
                                       FormatCount(pass->merge.missing, "value") +
                                       " that an owner lacks; " + StrayAdvice(merge.node));
      return Spare::kInProgress;
    }
    // The later owners were compared with the same files, or with newer ones.
    if (owner == owners.front()) *version = pass->merge.source_version;
    is_settled = is_settled && pass->merge.IsSettled();
  }
  return is_settled ? std::optional(Spare::kProven) : std::nullopt;
}

}  // namespace almanac::server
