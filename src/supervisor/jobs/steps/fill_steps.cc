// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that give a shard a new owner: clear, copy, admit and catch up.
#include <algorithm>
#include <functional>

#include "base/planted.h"
#include "base/text/quantities.h"
#include "datanode/data_node_rpc.h"
#include "model/conditions/doubts.h"
#include "model/jobs/copy_records.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/jobs/steps/step_replay.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/room.h"

namespace almanac::supervisor {
namespace {

/// DROP DATABASE reaches data nodes before the metadata; until then it looks like lost files.
constexpr std::chrono::seconds kDropLag{2};
/// The limit on restarts of a step that has not failed, as when client writes race with a merge.
constexpr unsigned kRoundsMax = 10;
/// A look that takes this long and finds nothing is the last one.
constexpr std::chrono::seconds kCostlyLook{5};

using AskOperation = std::function<const ShardObservation*(
    ShardOperation, std::initializer_list<ShardObservation::Code>)>;

/// A write that was routed before the join can reach the donor after the last tail. So the task
/// *looks* for such writes 1, 3, 9 and 27 s into the grace, within its first half. A look lists the
/// donor, and merges only if the size of its copy has changed. It compares, because a tail would
/// repeat all writes since the join. Failures are left to the merges after the grace.
///
/// `ask` is StepReplay::Ask(). Returns false if that has set the action.
bool MergeLateWrites(const TaskInCluster& at, NodeId donor, Duration move_grace,
                     const AskOperation& ask) {
  using Kind = ShardOperation::Kind;
  using enum ShardObservation::Code;
  if (donor == NodeId() || at.task().is_behind) return true;
  const Duration grace = at.job.grace > 0 ? Duration(at.job.grace) : move_grace;
  const auto attempt = [&](ShardOperation operation) -> const ShardObservation* {
    operation.is_provisional = true;
    return ask(std::move(operation),
               {kUnlisted, kUnflushed, kNodeDown, kFailed, kNeedsUpload, kTypeConflict, kRefused});
  };
  std::uint64_t merged_bytes = at.task().bytes;
  for (const int second : {1, 3, 9, 27}) {
    if (std::chrono::seconds(second) >= grace / 2) break;
    if (attempt({Kind::kGrace}) == nullptr) return false;
    const ShardObservation* listed = attempt({Kind::kList, donor});
    if (listed == nullptr) return false;
    const auto [less, more] = std::minmax(listed->copy_bytes, merged_bytes);
    if (listed->code != kOk || more - less <= datanode::kBytesWithoutAPointMax) continue;
    const ShardObservation* pass = attempt({Kind::kMerge, donor, at.task().destination});
    if (pass == nullptr) return false;
    if (pass->merge.written == 0 && pass->took > kCostlyLook) break;
    if (pass->code == kOk) merged_bytes = listed->copy_bytes;
  }
  return true;
}

}  // namespace

// Removes any copy that the destination already has, so that later steps can assume that all its
// files come from this task.
void StepReplay::Clear() {
  const NodeId node = task_.destination;
  const model::CopyRecord* record = model::CopyRecordsOf(cluster_).Find(task_.shard, node);
  const auto is = [&](model::CopyOrigin origin) {
    return record != nullptr && record->origin == origin;
  };
  // Only a former owner can be the target of an old handoff queue, so only then must the nodes that
  // are down be checked too.
  const bool was_owner = is(model::CopyOrigin::kFormerOwner);
  const Reach reach = was_owner ? Reach::kAllButAbsent : Reach::kRunningNodes;
  if (Ask({.kind = Kind::kHandoff, .node = node, .reach = reach}, {Code::kHidden}) == nullptr) {
    return;
  }
  const ShardObservation* listed = List(node);
  if (listed == nullptr) return;
  if (listed->code == Code::kUnlisted) return BeginCopyIfAbsent();
  // A record does not describe files that only the probe has opened.
  const bool is_recorded = !memory_.may_have_opened_copy;
  if ((is_recorded && is(model::CopyOrigin::kUnfinished)) || IsExpendable()) {
    if (DeleteUnfinished(node)) Advance(TaskStep::kCopy);
    return;
  }
  std::string version;
  const Spare spare =
      ProveSpare(node, is_recorded && was_owner ? Mode::kAddMissing : Mode::kCompare,
                 Reach::kAllButAbsent, &version);
  if (spare == Spare::kUnlisted) return BeginCopyIfAbsent();
  if (spare == Spare::kProven && Delete(node, version)) Advance(TaskStep::kCopy);
}

// The step to kCopy records the destination's copy as this task's, which allows its deletion
// without a comparison. A listing cannot justify that, because it omits a copy that is not open.
void StepReplay::BeginCopyIfAbsent() {
  const NodeId node = task_.destination;
  if (IsExpendable() || memory_.probed == node || Ask({Kind::kProbe, node}) != nullptr) {
    Advance(TaskStep::kCopy);
  }
}

bool StepReplay::DropProbeCopy(Codes accepted) {
  if (memory_.half_probed != NodeId() &&
      Ask({Kind::kProbe, memory_.half_probed}, accepted) == nullptr) {
    return false;
  }
  return memory_.probed == NodeId() ||
         Ask({.kind = Kind::kRemove, .node = memory_.probed, .is_own_copy = true}, accepted) !=
             nullptr;
}

void StepReplay::Copy() {
  const NodeId target = task_.destination;
  if (!TakeTurn(target)) return;
  const ShardObservation* listed = List(target);
  if (listed == nullptr) return;
  if (listed->code == Code::kOk) {
    if (memory_.has_upload && Owns(memory_.donor)) return CompleteUpload(memory_.donor);
    // Deleting an empty copy, such as that of an earlier leader's probe, cannot drop series.
    const bool is_empty = listed->copy_bytes <= datanode::kBytesWithoutAPointMax;
    if (!is_empty && !TakeTurnToDelete(target)) return;
    // Restart the step: the new listing gives the node's size without the deleted copy.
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
    // New writes can make an emptied copy nearly as large as a sound one. The destination counts as
    // sound once it has joined, so it must have the earlier points by then.
    for (const NodeId donor : SourceFirst()) {
      if (IsDisplaced(best == NodeId() ? task_.source : best) && !IsDisplaced(donor)) best = donor;
    }
    if (PLANTED(EmptiedCopyDonates)) best = ranked->best;
  }
  const ShardObservation* unread = nullptr;
  const bool omits =
      Waited(WaitCause::kTombstones) >= LongGrace(move_grace_) + CompactionTime(task_.bytes);
  for (const NodeId donor : DonorsWithFirst(best)) {
    const ShardObservation* upload =
        Ask({.kind = Kind::kUpload, .node = donor, .target = target, .omits_tombstoned = omits},
            {Code::kUnlisted, Code::kUnflushed, Code::kNodeDown});
    if (upload == nullptr) return;
    const bool is_optional = donor == best && donor != task_.source;
    if (upload->code == Code::kNodeDown && !is_optional) return OnFailure(*upload);
    if (upload->code == Code::kOk) return CompleteUpload(donor);
    if (upload->code != Code::kUnlisted) unread = upload;
  }
  if (unread != nullptr && !IsExpendable()) return OnFailure(*unread);
  if (task_.replaced == NodeId() && Owns(task_.source) && !IsExpendable() &&
      HasHadPoints(cluster_, task_.shard)) {
    // The copy may only have failed to open. An empty owner would then hide its points.
    return RefuseUnlessDropped(
        "the shard has had points, but no owner lists it; after a power cut, see "
        "docs/power_cuts.md; otherwise check the log of " +
        Address(task_.source) + " and restart it, or accept the loss with give-up-shards " +
        std::to_string(task_.shard.value()));
  }
  if (DropProbeCopy()) Join();
}

void StepReplay::RefuseUnlessDropped(const std::string& why) {
  if (Waited(WaitCause::kNode) >= kDropLag) return GiveUp(TaskResult::kRefused, why);
  action_ = TaskRetry{0, WaitCause::kNode, why};
}

// Deletes the copy that an earlier upload of this task left. The source may have lost files since
// then, so the copy is deleted only if a donor has all its values.
bool StepReplay::DropEarlierAttempt() {
  const NodeId node = task_.destination;
  const std::optional<std::uint64_t> surplus = CountSurplus();
  if (!surplus) return false;
  if (*surplus == 0 || IsExpendable()) return Delete(node);
  const std::string why = "the copy on " + Address(node) + " has " +
                          FormatCount(*surplus, "value") + " that its source lacks";
  if (Waited(WaitCause::kNode) < kDropLag) {
    action_ = TaskRetry{0, WaitCause::kNode, why};
  } else {
    // Finish, not GiveUp: GiveUp would enter kDiscard and delete the copy. This way, Apply records
    // it as a surplus copy.
    Finish(TaskResult::kRefused, why + ", so both are kept; " + StrayAdvice(node));
  }
  return false;
}

std::optional<std::uint64_t> StepReplay::CountSurplus() {
  std::uint64_t surplus = 0;
  for (const NodeId donor : SourceFirst()) {
    const ShardObservation* pass =
        Ask({Kind::kMerge, task_.destination, donor, Mode::kCompare, Purpose::kCheckUpload},
            {Code::kUnlisted, Code::kUnflushed});
    if (pass == nullptr) return std::nullopt;
    surplus = pass->code != Code::kOk || pass->merge.is_explained ? 0 : pass->merge.missing;
    if (surplus == 0) break;
  }
  return surplus;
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
  const ShardObservation* check = CheckUpload(donor);
  if (!IsUploadSound(check) || (check->merge.has_original_changed && !TakeMergeTurn())) return;
  const ShardObservation* first =
      Ask({Kind::kMerge, donor, task_.destination, Mode::kSourceWins, Purpose::kRound});
  if (first == nullptr) return;
  // A copy that must wait for others has its rounds after that wait.
  if (memory_.copies_ahead || IsInMove()) return Hold(TaskWait::kCopied);
  const ShardObservation* last = RepeatMerge(donor, first);
  if (last == nullptr) return;
  if ((first->merge.written > 0 || IsLarge()) && !IsUploadSound(CheckUpload(donor))) return;
  Join(SendTails(donor, last));
}

// Values that the donor lacks mean that a DELETE ran meanwhile, and uploads carry no tombstones.
// The next attempt compares again, and deletes the upload.
bool StepReplay::IsUploadSound(const ShardObservation* check) {
  if (check == nullptr) return false;
  if (check->merge.missing == 0) return true;
  WaitOrGiveUp(WaitCause::kTombstones,
               "points were deleted on " + Address(check->operation.target) + " during the copy",
               TaskResult::kRefused);
  return false;
}

// Merges the donor's newest values. The destination is now an owner and answers queries, so this
// step never waits or retries; CatchUp() repeats whatever fails here.
void StepReplay::Admit() {
  bool is_merged = false;
  bool is_donor_behind = false;
  if (!memory_.is_inherited) {
    if (Ask({Kind::kBarrier}, {Code::kFailed}) == nullptr) return;
    for (const NodeId donor : DonorsWithFirst(memory_.donor)) {
      const ShardObservation* tail =
          Ask({Kind::kMerge, donor, task_.destination, Mode::kTail},
              {Code::kUnlisted, Code::kUnflushed, Code::kNodeDown, Code::kFailed});
      if (tail == nullptr) return;
      is_merged = tail->code == Code::kOk;
      is_donor_behind = is_donor_behind || tail->is_donor_behind;
      if (is_merged) break;
    }
  }
  model::AdvanceTask command = Command(TaskStep::kCatchUp, std::nullopt);
  command.is_behind = (!is_merged && task_.missing_values > 0) || is_donor_behind;
  action_ = std::move(command);
}

// Merges the writes that were routed before the destination became an owner. It does not wait for
// other nodes that are down: their queued writes go to the source, which keeps its files until
// Retire() has checked the queues of every node.
void StepReplay::CatchUp() {
  const NodeId source = task_.source;
  const NodeId target = task_.destination;
  const Nodes donors = DonorsWithFirst(memory_.donor);
  const bool looks = memory_.rounds == 0 && !donors.empty() && !MayUploadAgainFrom(donors.front());
  const NodeId watched = looks ? donors.front() : NodeId();
  const auto ask = [this](ShardOperation look, Codes codes) { return Ask(std::move(look), codes); };
  if (!Barrier(Reach::kRunningNodes)) return;
  if (!MergeLateWrites({cluster_, job_, position_}, watched, move_grace_, ask) || !Grace()) return;
  Checkpoint();
  std::string why_incomplete;
  if (Owns(source)) {
    const ShardObservation* handoff = Ask({Kind::kHandoff, source}, {Code::kHidden, Code::kQueued});
    if (handoff == nullptr) return;
    if (handoff->code == Code::kQueued) why_incomplete = handoff->reason;
  }
  // A queue for the source never drains if the source's disk is full. So the wait is bounded, and
  // meanwhile a cheap merge of the newest values shows whether the source can still flush.
  const bool awaits_handoff = !why_incomplete.empty() && !IsOverdue(WaitCause::kNode);
  // An upload to the destination would block its listing, and every scan would read the whole copy.
  if (IsLarge() && !TakeTurn(target)) return;
  const ShardObservation* unread = nullptr;
  Code of_source = Code::kUnlisted;
  bool is_any_listed = false;
  std::uint64_t missing = 0;
  std::uint64_t written = 0;
  std::string unconfirmed;
  for (const NodeId donor : donors) {
    const Mode mode = donor != source  ? Mode::kAddMissing
                      : awaits_handoff ? Mode::kTail
                                       : Mode::kSourceWins;
    // A large gap calls for other files, unless it may consist of the writes during the job.
    const bool is_gap_old = unread == nullptr && why_incomplete.empty();
    const Purpose purpose =
        is_gap_old && MayUploadAgainFrom(donor) ? Purpose::kMergeOrUpload : Purpose::kPlain;
    const ShardObservation* pass =
        Ask({Kind::kMerge, donor, target, mode, purpose},
            {Code::kUnlisted, Code::kUnflushed, Code::kNodeDown, Code::kNeedsUpload});
    if (pass == nullptr) return;
    if (pass->code == Code::kNeedsUpload) {
      return MayUploadAgainFrom(donor) ? UploadAgainToDestination(donor) : OnFailure(*pass);
    }
    if (donor == source) of_source = pass->code;
    if (pass->code != Code::kOk && pass->code != Code::kUnlisted) unread = pass;
    is_any_listed = is_any_listed || pass->code == Code::kOk;
    missing += pass->merge.missing;
    written += pass->merge.written;
    if (unconfirmed.empty()) unconfirmed = pass->merge.unconfirmed;
  }
  if (of_source == Code::kNodeDown && (!is_any_listed || !IsOverdue(WaitCause::kNode))) {
    // If no other donor lists the shard, wait without a limit: giving up would disown the
    // destination, which has the only readable copy.
    action_ = TaskRetry{checkpoint_, WaitCause::kNode, unread->reason};
    return;
  }
  if (unread != nullptr && !is_any_listed && !IsExpendable()) return OnFailure(*unread);
  if (awaits_handoff && of_source != Code::kUnflushed) {
    action_ = TaskRetry{checkpoint_, WaitCause::kNode, why_incomplete};
  } else if (written + missing > 0 && memory_.rounds < kRoundsMax) {
    action_ = TaskRetry{};
  } else if (missing > 0) {
    GiveUp(TaskResult::kNodeFailed, Address(target) + " still lacks values after every merge");
  } else if (of_source == Code::kOk || !task_.is_behind || OverwriteFromOtherOwner()) {
    Leave(of_source, is_any_listed, unread != nullptr ? unread->reason : why_incomplete,
          unconfirmed);
  }
}

// Values have no version, so an owner that may itself have missed writes must not win.
bool StepReplay::OverwriteFromOtherOwner() {
  const model::CopyStates& record = model::ObservationsOf(cluster_).copies;
  for (const NodeId donor : DonorsWithFirst(memory_.donor)) {
    if (donor == task_.source || IsDisplaced(donor) ||
        !model::StateOfCopy(record, task_.shard, donor).doubts.empty()) {
      continue;
    }
    const ShardObservation* handoff = Ask({Kind::kHandoff, donor}, {Code::kHidden, Code::kQueued});
    if (handoff == nullptr) return false;
    if (handoff->code != Code::kOk) continue;
    // A merge can undo a client's concurrent overwrite, which the next one then restores.
    for (unsigned round = 1;; ++round) {
      const ShardObservation* pass =
          Ask({Kind::kMerge, donor, task_.destination, Mode::kSourceWins},
              {Code::kUnlisted, Code::kUnflushed, Code::kNodeDown});
      if (pass == nullptr) return false;
      if (pass->code != Code::kOk) break;
      if (pass->merge.written == 0 || round == kRoundsMax) return true;
    }
  }
  return true;
}

void StepReplay::Leave(Code source, bool is_any_listed, const std::string& why_incomplete,
                       const std::string& unconfirmed) {
  if (!Exists(task_.source) && !is_any_listed) {
    return Finish(TaskResult::kNodeRemoved, "the source was removed; points may be missing");
  }
  if (task_.kind == TaskKind::kRepair) return Advance(TaskStep::kMerge);
  const bool was_read = MayDonate(task_.source);
  // Then perhaps no merge has shown that the destination runs on its recorded disk.
  if (!was_read && !PLANTED(DestinationUnconfirmed) &&
      Ask({Kind::kConfirm, task_.destination}) == nullptr)
    return;
  if (task_.kind == TaskKind::kMove) {
    if (was_read && !is_any_listed && source == Code::kUnlisted && !IsExpendable() &&
        task_.bytes > datanode::kBytesWithoutAPointMax) {
      const std::string why = Address(task_.source) +
                              " no longer lists its copy, which may have the newest points, so it "
                              "stays an owner; if its log shows that the copy failed to open, "
                              "restart it, and run `heal`";
      // Not GiveUp, which would disown the only copy that can be read.
      if (Waited(WaitCause::kNode) >= kDropLag) return Finish(TaskResult::kRefused, why);
      action_ = TaskRetry{0, WaitCause::kNode, why};
      return;
    }
    const Owners leave =
        Disown(task_.source, {task_.destination}, was_read && source == Code::kUnlisted);
    if (source == Code::kOk || source == Code::kUnlisted) {
      return Release(TaskResult::kNone, "", leave);
    }
    return Release(TaskResult::kFilesKept, why_incomplete, leave);
  }
  const Owners replace = task_.kind == TaskKind::kRefill
                             ? Owners()
                             : Disown(task_.replaced, {task_.destination}, !is_any_listed);
  if (!is_any_listed && !was_read) {
    Release(TaskResult::kDiffers,
            "the new replica may lack the last writes before it joined, because " +
                Address(task_.source) + " has changed its disk",
            replace);
  } else if (!is_any_listed) {
    Release(TaskResult::kUnknownCopy, "no owner lists the shard, so nothing was copied", replace);
  } else if (!why_incomplete.empty()) {
    Release(TaskResult::kDiffers, "the new replica may lack values: " + why_incomplete, replace);
  } else if (Verify(Kind::kVerifyLater)) {
    Release(TaskResult::kDone, unconfirmed, replace);
  }
}

}  // namespace almanac::supervisor
