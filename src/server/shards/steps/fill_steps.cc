// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that give a shard a new owner: clear, copy, admit and catch up.
#include <algorithm>

#include "base/text/quantities.h"
#include "model/copy_records.h"
#include "server/placement/capacity.h"
#include "server/placement/room.h"
#include "server/shards/steps/step_replay.h"

namespace almanac::server {
namespace {

/// DROP DATABASE reaches the data nodes before the metadata, and looks like a loss until then.
constexpr std::chrono::seconds kDropLag{2};
/// How often a step starts again without a failure, as when writes race with a merge.
constexpr unsigned kRoundsMax = 10;

}  // namespace

// Afterwards, whatever the destination holds of the shard comes from this task.
void StepReplay::Clear() {
  const NodeId node = task_.destination;
  const model::CopyRecord* record = model::CopyRecordsOf(cluster_).Find(task_.shard, node);
  const auto is = [&](model::CopyOrigin origin) {
    return record != nullptr && record->origin == origin;
  };
  // A node that is down can have a queue only for a former owner.
  const bool was_owner = is(model::CopyOrigin::kFormerOwner);
  const Reach reach = was_owner ? Reach::kAllButAbsent : Reach::kRunningNodes;
  if (Ask({.kind = Kind::kHandoff, .node = node, .reach = reach}, {Verdict::kHidden}) == nullptr) {
    return;
  }
  const ShardObservation* listed = List(node);
  if (listed == nullptr) return;
  if (listed->verdict == Verdict::kUnlisted) return Advance(TaskStep::kCopy);
  if (is(model::CopyOrigin::kUnfinished) || IsExpendable()) {
    if (DeleteUnfinished(node)) Advance(TaskStep::kCopy);
    return;
  }
  std::string version;
  const Spare spare = ProveSpare(node, was_owner ? Mode::kAddMissing : Mode::kCompare,
                                 Reach::kAllButAbsent, &version);
  if (spare == Spare::kUnlisted || (spare == Spare::kProven && Delete(node, version))) {
    Advance(TaskStep::kCopy);
  }
}

void StepReplay::Copy() {
  const NodeId target = task_.destination;
  if (!TakeTurn(target)) return;
  const ShardObservation* listed = List(target);
  if (listed == nullptr) return;
  if (listed->verdict == Verdict::kOk) {
    if (memory_.has_upload && Owns(memory_.donor)) return CompleteUpload(memory_.donor);
    // The next attempt lists the node again, for its size.
    if (!DropEarlierAttempt()) return;
    if (memory_.rounds >= kRoundsMax) {
      return WaitOrGiveUp(WaitCause::kNode, Address(target) + " keeps listing a deleted copy",
                          TaskResult::kNodeFailed);
    }
    action_ = TaskRetry{};
    return;
  }
  if (Fits(listed->node_bytes)) UploadFromBestDonor();
}

void StepReplay::UploadFromBestDonor() {
  const NodeId target = task_.destination;
  NodeId best = memory_.fuller;
  if (best == NodeId() && SourceFirst().size() > 1) {
    const ShardObservation* ranked = Ask({Kind::kRank, task_.source});
    if (ranked == nullptr) return;
    best = ranked->best;
  }
  const ShardObservation* unread = nullptr;
  const bool omits = Waited(WaitCause::kTombstones) >= LongGrace(move_grace_);
  for (const NodeId donor : DonorsWithFirst(best)) {
    const ShardObservation* upload =
        Ask({.kind = Kind::kUpload, .node = donor, .target = target, .omits_tombstoned = omits},
            {Verdict::kUnlisted, Verdict::kUnflushed, Verdict::kNodeDown});
    if (upload == nullptr) return;
    const bool is_optional = donor == best && donor != task_.source;
    if (upload->verdict == Verdict::kNodeDown && !is_optional) return OnFailure(*upload);
    if (upload->verdict == Verdict::kOk) return CompleteUpload(donor);
    if (upload->verdict != Verdict::kUnlisted) unread = upload;
  }
  if (unread != nullptr && !IsExpendable()) return OnFailure(*unread);
  Advance(TaskStep::kAdmit, model::ChangeShardOwners{.shard = task_.shard, .add = target});
}

// The source may have lost files since that attempt, so its copy is compared before it is deleted.
bool StepReplay::DropEarlierAttempt() {
  const NodeId node = task_.destination;
  if (!TakeTurnToDelete(node)) return false;
  std::uint64_t surplus = 0;
  for (const NodeId donor : SourceFirst()) {
    const ShardObservation* pass =
        Ask({Kind::kMerge, node, donor, Mode::kCompare, Purpose::kCheckUpload},
            {Verdict::kUnlisted, Verdict::kUnflushed});
    if (pass == nullptr) return false;
    surplus = pass->verdict != Verdict::kOk || pass->merge.is_explained ? 0 : pass->merge.missing;
    if (surplus == 0) break;
  }
  if (surplus == 0 || IsExpendable()) return Delete(node);
  const std::string why = "the copy on " + Address(node) + " has " + FormatCount(surplus, "value") +
                          " that its source lacks";
  if (Waited(WaitCause::kNode) < kDropLag) {
    action_ = TaskRetry{0, WaitCause::kNode, why};
  } else {
    // Without kDiscard, which makes Apply record the copy as a surplus.
    Finish(TaskResult::kRefused, why + ", so both are kept; " + StrayAdvice(node));
  }
  return false;
}

bool StepReplay::Fits(std::uint64_t node_bytes) {
  const auto capacity = placement::CapacityOf(cluster_, task_.destination);
  if (!capacity ||
      placement::FitsCapacity(*capacity, capacity_percent_, node_bytes, task_.bytes, task_.bytes)) {
    return true;
  }
  GiveUp(TaskResult::kRefused,
         placement::NoCapacityText(Address(task_.destination), *capacity, capacity_percent_,
                                   node_bytes, task_.bytes));
  return false;
}

void StepReplay::CompleteUpload(NodeId donor) {
  const NodeId target = task_.destination;
  const ShardObservation* check =
      Ask({Kind::kMerge, target, donor, Mode::kCompare, Purpose::kCheckUpload});
  if (check == nullptr) return;
  // An upload drops tombstones, so a delete can leave points behind. The next attempt decides.
  if (check->merge.missing > 0) {
    return WaitOrGiveUp(WaitCause::kTombstones,
                        "points were deleted on " + Address(donor) + " during the copy",
                        TaskResult::kRefused);
  }
  if (Ask({Kind::kMerge, donor, target, Mode::kSourceWins}) == nullptr ||
      Ask({Kind::kMerge, donor, target, Mode::kTail}) == nullptr) {
    return;
  }
  Advance(TaskStep::kAdmit, model::ChangeShardOwners{.shard = task_.shard, .add = target});
}

// Queries already read the destination, so this step waits for nothing. The next one repeats
// whatever fails here.
void StepReplay::Admit() {
  if (Ask({Kind::kBarrier}, {Verdict::kFailed}) == nullptr) return;
  for (const NodeId donor : DonorsWithFirst(memory_.donor)) {
    const ShardObservation* tail =
        Ask({Kind::kMerge, donor, task_.destination, Mode::kTail},
            {Verdict::kUnlisted, Verdict::kUnflushed, Verdict::kNodeDown, Verdict::kFailed});
    if (tail == nullptr) return;
    if (tail->verdict == Verdict::kOk) break;
  }
  Advance(TaskStep::kCatchUp);
}

// A node that is down delays nothing here: its queued writes reach the source later, whose files
// stay until every node has been asked.
void StepReplay::CatchUp() {
  const NodeId source = task_.source;
  const NodeId target = task_.destination;
  if (!Barrier(Reach::kRunningNodes) || !Grace()) return;
  Checkpoint();
  std::string doubt;
  if (Owns(source)) {
    const ShardObservation* handoff =
        Ask({Kind::kHandoff, source}, {Verdict::kHidden, Verdict::kQueued});
    if (handoff == nullptr) return;
    if (handoff->verdict == Verdict::kQueued) doubt = handoff->reason;
  }
  // The queue of a source with a full disk never ends, so only its tail is tried meanwhile.
  const bool awaits_handoff = !doubt.empty() && !IsOverdue(WaitCause::kNode);
  Nodes donors = SourceFirst();
  std::ranges::reverse(donors);
  const ShardObservation* unread = nullptr;
  Verdict of_source = Verdict::kUnlisted;
  bool is_any_listed = false;
  std::uint64_t missing = 0;
  std::uint64_t written = 0;
  for (const NodeId donor : donors) {
    const Mode mode = donor != source  ? Mode::kAddMissing
                      : awaits_handoff ? Mode::kTail
                                       : Mode::kSourceWins;
    const Purpose purpose = MayRefillFrom(donor) ? Purpose::kOrRefill : Purpose::kPlain;
    const ShardObservation* pass =
        Ask({Kind::kMerge, donor, target, mode, purpose},
            {Verdict::kUnlisted, Verdict::kUnflushed, Verdict::kNodeDown, Verdict::kNeedsUpload});
    if (pass == nullptr) return;
    if (pass->verdict == Verdict::kNeedsUpload) {
      return purpose == Purpose::kOrRefill ? RefillDestination(donor) : OnFailure(*pass);
    }
    if (donor == source) of_source = pass->verdict;
    if (pass->verdict != Verdict::kOk && pass->verdict != Verdict::kUnlisted) unread = pass;
    is_any_listed = is_any_listed || pass->verdict == Verdict::kOk;
    missing += pass->merge.missing;
    written += pass->merge.written;
  }
  if (of_source == Verdict::kNodeDown && (!is_any_listed || !IsOverdue(WaitCause::kNode))) {
    // Without a bound if it is the only donor: giving up would hide the only readable copy.
    action_ = TaskRetry{checkpoint_, WaitCause::kNode, unread->reason};
    return;
  }
  if (unread != nullptr && !is_any_listed && !IsExpendable()) return OnFailure(*unread);
  if (awaits_handoff && of_source != Verdict::kUnflushed) {
    action_ = TaskRetry{checkpoint_, WaitCause::kNode, doubt};
  } else if (written + missing > 0 && memory_.rounds < kRoundsMax) {
    action_ = TaskRetry{};
  } else if (missing > 0) {
    GiveUp(TaskResult::kNodeFailed, Address(target) + " still lacks values after every merge");
  } else {
    Leave(of_source, is_any_listed, unread != nullptr ? unread->reason : doubt);
  }
}

void StepReplay::Leave(Verdict source, bool is_any_listed, const std::string& doubt) {
  if (!Exists(task_.source) && !is_any_listed) {
    return Finish(TaskResult::kNodeRemoved, "the source was removed; points may be missing");
  }
  const bool restores = IsRefillOfLostCopy(task_);
  if (task_.kind == TaskKind::kRepair && !restores) return Advance(TaskStep::kMerge);
  if (task_.kind == TaskKind::kMove) {
    const Owners leave = Disown(task_.source, {task_.destination}, source == Verdict::kUnlisted);
    if (source == Verdict::kOk || source == Verdict::kUnlisted) {
      return Advance(TaskStep::kRetire, leave);
    }
    return Finish(TaskResult::kFilesKept, doubt, leave);
  }
  const Owners replace =
      restores ? Owners() : Disown(task_.replaced, {task_.destination}, !is_any_listed);
  if (!is_any_listed) {
    Finish(TaskResult::kUnknownCopy, "no owner lists the shard, so nothing was copied", replace);
  } else if (!doubt.empty()) {
    Finish(TaskResult::kDiffers, "the new replica may lack values: " + doubt, replace);
  } else {
    Finish(TaskResult::kDone, "", replace);
  }
}

}  // namespace almanac::server
