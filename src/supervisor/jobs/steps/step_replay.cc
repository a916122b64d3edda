// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What all steps share: obstacles, the reaction to failures, and the commands that end a step.
#include "supervisor/jobs/steps/step_replay.h"

#include <algorithm>
#include <utility>

#include "datanode/upload.h"
#include "model/conditions/disks.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/room.h"

namespace almanac::supervisor {
namespace {

constexpr std::chrono::minutes kNodePatienceMin{1};
/// A flush can fail for a moment on a healthy node.
constexpr std::chrono::seconds kFlushPatience{10};
/// How long a task tolerates deletes on its donor, in units of NodePatience. It waits one unit for
/// a compaction, and then uploads without the deleted values.
constexpr int kTombstonePatience = 3;
/// In units of NodePatience. The start of a shard group blocks deletions for up to two units.
constexpr int kWindowPatience = 6;
/// A node's compactions share 48 MB a second by default (`compact-throughput`).
constexpr std::uint64_t kCompactedBytesPerSecondMin = 10'000'000;
constexpr std::uint64_t kCompactionSecondsMax = 86'400;

}  // namespace

Duration NodePatience(Duration move_grace) {
  return std::max<Duration>(LongGrace(move_grace), kNodePatienceMin);
}

Duration CompactionTime(std::uint64_t bytes) {
  return std::chrono::seconds(std::min(bytes / kCompactedBytesPerSecondMin, kCompactionSecondsMax));
}

TaskAction NextAction(const TaskInCluster& at, const StepMemory& memory, Duration move_grace,
                      std::uint64_t capacity_percent) {
  return StepReplay(at, memory, move_grace, capacity_percent).Run();
}

void StepMemory::Add(ShardObservation observation) {
  using Kind = ShardOperation::Kind;
  using Purpose = ShardOperation::Purpose;
  using enum ShardObservation::Code;
  ShardObservation& last = seen.emplace_back(std::move(observation));
  const ShardOperation& operation = last.operation;
  written += last.merge.written;
  if (last.merge.has_created) created.insert(operation.target);
  may_have_opened_copy = may_have_opened_copy || last.may_have_opened_copy;
  if (operation.kind == Kind::kProbe) {
    if (last.code == kOk) probed = operation.node;
    half_probed = last.code == kNotYet ? operation.node : NodeId();
  }
  if (last.has_touched_target) probed = NodeId();
  if (operation.kind == Kind::kList && last.code == kOk &&
      (operation.node == probed || operation.node == half_probed)) {
    if (last.copy_bytes <= datanode::kBytesWithoutAPointMax) {
      last.code = kUnlisted;
    } else {
      probed = half_probed = NodeId();
    }
  }
  if (last.code == kNeedsUpload) fuller = operation.node;
  if (operation.kind == Kind::kUpload) {
    if (last.code == kCut) ++cut_uploads;
    has_upload = last.code == kOk;
    has_sent_files = has_sent_files || has_upload || last.copy_bytes > 0;
    if (has_upload) donor = operation.node;
  } else if (operation.kind == Kind::kMerge && last.code != kFailed && last.code != kNodeDown) {
    const bool has_surplus = operation.purpose == Purpose::kCheckUpload && last.merge.missing > 0;
    has_upload = has_upload && last.code == kOk && !has_surplus;
  }
}

StepMemory StepMemory::After(model::TaskStep from, model::TaskStep to) && {
  using model::TaskStep;
  StepMemory next{.replaced_copies = replaced_copies,
                  .created = std::move(created),
                  .donor = donor,
                  .fuller = fuller,
                  .has_uploaded_again =
                      has_uploaded_again || (from == TaskStep::kCatchUp && to == TaskStep::kClear)};
  next.disks_as_of = disks_as_of;
  next.has_sent_files = has_sent_files && (to == TaskStep::kCopy || to == TaskStep::kDiscard);
  if (from != to && (to == TaskStep::kCopy || to == TaskStep::kDiscard)) next.probed = probed;
  // kDelete replays the operations of kRetire, and reuses its proof.
  if (to == TaskStep::kDelete) next.seen = std::move(seen);
  return next;
}

StepMemory StepMemory::After(model::TaskWait from, model::TaskWait to) && {
  using model::TaskWait;
  const bool has_written = written > 0;
  const unsigned refreshes_so_far = from == to ? refreshes + 1 : 0;
  StepMemory next = std::move(*this).After(model::TaskStep::kCopy, model::TaskStep::kCopy);
  next.is_merged = from != TaskWait::kNone && to == TaskWait::kReady;
  // At the limit, slow copies are marked as behind. The others, which waited for them, need more.
  next.is_busy = has_written && refreshes_so_far < kTailsMax + kTailsMax / 4;
  next.refreshes = refreshes_so_far;
  if (from == TaskWait::kCopied && to == TaskWait::kNone) ++next.replaced_copies;
  return next;
}

StepReplay::StepReplay(const TaskInCluster& at, const StepMemory& memory, Duration move_grace,
                       std::uint64_t capacity_percent)
    : cluster_(at.cluster),
      job_(at.job),
      position_(at.position),
      task_(at.task()),
      memory_(memory),
      move_grace_(move_grace),
      capacity_percent_(capacity_percent),
      shard_(model::FindShard(cluster_, task_.shard)) {
  if (!IsShardLive()) return;
  for (const model::ShardOwner& owner : *shard_.owners) {
    if (Exists(owner.node_id) && !Owns(owner.node_id)) owners_.push_back(owner.node_id);
  }
}

TaskAction StepReplay::Run() && {
  if (!FindObstacle()) RunStep();
  CheckIndexesBeforeFinish();
  CheckDisksBeforeDisowning();
  std::visit(
      [this]([[maybe_unused]] auto& action) {
        if constexpr (requires { action.disks_as_of; }) action.disks_as_of = memory_.disks_as_of;
      },
      action_);
  return std::move(action_);
}

void StepReplay::RunStep() {
  const TaskKind kind = task_.kind;
  if ((IsInMove() || kind == TaskKind::kRefill) && !IsUndoing()) {
    if (task_.wait == TaskWait::kCopied) return MergeWaitingCopy();
    if (task_.wait == TaskWait::kReady) return JoinDatabase();
    if (task_.wait == TaskWait::kCaughtUp) return ReleaseDatabase();
  }
  switch (task_.step) {
    case TaskStep::kQueued:
      if (kind == TaskKind::kMove || kind == TaskKind::kAdd) return Advance(TaskStep::kClear);
      if (kind == TaskKind::kErase) return Advance(TaskStep::kDelete);
      if (kind == TaskKind::kRefill) return DisownLostCopy();
      return Advance(kind == TaskKind::kRetire ? TaskStep::kRetire : TaskStep::kMerge);
    case TaskStep::kClear:
      return Clear();
    case TaskStep::kCopy:
      return Copy();
    case TaskStep::kAdmit:
      return Admit();
    case TaskStep::kCatchUp:
      return CatchUp();
    case TaskStep::kMerge:
      return kind == TaskKind::kDrop ? Drop() : MergeOwners();
    case TaskStep::kRetire:
    case TaskStep::kDelete:
      return kind == TaskKind::kErase ? Erase() : Retire();
    case TaskStep::kDiscard:
      return Discard();
    case TaskStep::kWithdraw:
      return Withdraw();
    case TaskStep::kFinished:
      return;
  }
}

bool StepReplay::FindObstacle() {
  if (IsUndoing()) return false;
  const TaskStep step = task_.step;
  const bool copies = task_.kind == TaskKind::kMove || task_.kind == TaskKind::kAdd;
  const bool fills =
      step == TaskStep::kClear || step == TaskStep::kCopy || (copies && step == TaskStep::kQueued);
  if (task_.result != TaskResult::kNone) {
    GiveUp(task_.result, task_.detail);
  } else if (!IsShardLive() && task_.kind != TaskKind::kErase) {
    for (const NodeId node : memory_.created) {
      if (Exists(node) && !Delete(node)) return true;
    }
    const bool has_probe_copy = memory_.may_have_opened_copy && Exists(task_.destination);
    if (has_probe_copy && !Delete(task_.destination)) return true;
    GiveUp(TaskResult::kShardGone, "the shard expired or was dropped");
  } else if ((fills || IsAdmitted()) && !Exists(task_.destination)) {
    GiveUp(TaskResult::kNodeRemoved, "the destination was removed from the cluster");
  } else if (fills && !Exists(task_.source)) {
    GiveUpWithoutSource();
  } else if (fills && !Owns(task_.source)) {
    GiveUp(TaskResult::kOwnersChanged, Address(task_.source) + " does not own the shard");
  } else if (fills && Owns(task_.destination)) {
    GiveUp(TaskResult::kOwnersChanged, Address(task_.destination) + " already owns the shard");
  } else if (fills && placement::IsMarkedFull(cluster_, task_.destination)) {
    GiveUp(TaskResult::kRefused, placement::FullText(Address(task_.destination)));
  } else if (IsAdmitted() && !Owns(task_.destination)) {
    GiveUp(TaskResult::kOwnersChanged, Address(task_.destination) + " no longer owns the shard");
  } else if (IsRetiring() && Owns(task_.source)) {
    GiveUp(TaskResult::kOwnersChanged, Address(task_.source) + " owns the shard");
  } else if (const std::string why = WhyDisksForbid(); !why.empty()) {
    GiveUp(TaskResult::kNodeFailed, why);
  } else if (job_.kind == model::JobKind::kSweep && !IsRecordedForSweep()) {
    GiveUp(TaskResult::kFilesKept, "no job has recorded this copy; " + StrayAdvice(task_.source));
  } else {
    return false;
  }
  return true;
}

// A shard that loses its last owner goes to another node, without its points. The upload may then
// be their only copy, so it is discarded only if an owner has all its values.
void StepReplay::GiveUpWithoutSource() {
  const std::string why = "the source was removed from the cluster";
  const NodeId node = task_.destination;
  if (task_.step == TaskStep::kCopy && !model::HasWaitingCopy(task_) && !IsExpendable() &&
      owners_.size() == 1 && !Owns(node)) {
    const ShardObservation* check = CheckUpload(
        owners_.front(),
        {Code::kUnlisted, Code::kUnflushed, Code::kNodeDown, Code::kFailed, Code::kRefused});
    if (check == nullptr) return;
    const bool is_spare =
        check->code == Code::kUnlisted || (check->code == Code::kOk && check->merge.missing == 0);
    // Apply() records a copy that is left this way as a surplus copy.
    if (!is_spare) {
      return Finish(TaskResult::kNodeRemoved,
                    why + "; the copy on " + Address(node) +
                        " is kept, because it may have points that no owner has");
    }
  }
  GiveUp(TaskResult::kNodeRemoved, why);
}

void StepReplay::GiveUp(TaskResult result, const std::string& why) {
  if (IsUndoing()) {
    const std::string cause = task_.detail.empty() ? why : task_.detail;
    return LeaveCopy(cause + "; " + Address(task_.destination) + " may keep files");
  }
  const bool has_disowned = task_.kind == TaskKind::kMove || task_.kind == TaskKind::kDrop;
  // kFilesKept counts as success, so it is not used if the deletion was the task's only purpose.
  const bool may_keep_files = has_disowned || job_.kind == model::JobKind::kSweep;
  if (IsRetiring() && result == TaskResult::kNodeFailed && may_keep_files) {
    return Finish(TaskResult::kFilesKept, why);
  }
  if (IsRetiring() && result == TaskResult::kCancelled && has_disowned) {
    return Finish(result, "the source was already disowned; the sweep will delete its files");
  }
  // See LeaveCopy(): the sweep then compares the copy, and never merges it.
  if (memory_.may_have_opened_copy && IsShardLive() && Exists(task_.destination) &&
      !Owns(task_.destination)) {
    if (!DropProbeCopy({Code::kFailed, Code::kNodeDown, Code::kChanged, Code::kRefused})) return;
    return Finish(result, why, Disown(task_.destination, {}, false));
  }
  // The destination's copy may now be the best one. Apply() records it as a surplus copy.
  if (task_.step == TaskStep::kCopy && OwnerDisks(job_.absent).are_all_displaced())
    return Finish(result, why);
  if (model::HasWaitingCopy(task_) && result != TaskResult::kShardGone) {
    return Conclude(TaskStep::kWithdraw, result, why, {});
  }
  if (task_.step == TaskStep::kCopy || (IsAdmitted() && result == TaskResult::kShardGone)) {
    return Conclude(TaskStep::kDiscard, result, why, {});
  }
  if (!IsAdmitted() || !Owns(task_.destination) || !Owns(task_.source)) return Finish(result, why);
  // Disown the incomplete copy, so that it answers no queries. A cancelled task then deletes it;
  // after a failure, the sweep does.
  Conclude(result == TaskResult::kCancelled ? TaskStep::kWithdraw : TaskStep::kFinished, result,
           why, Disown(task_.destination, {task_.source}, false));
}

const ShardObservation* StepReplay::Ask(ShardOperation operation, Codes accepted) {
  if (next_ == memory_.seen.size()) {
    action_ = std::move(operation);
    return nullptr;
  }
  const ShardObservation& seen = memory_.seen[next_++];
  if (seen.operation != operation) {
    action_ = TaskRetry{};
    return nullptr;
  }
  if (seen.code == Code::kOk || std::ranges::contains(accepted, seen.code)) return &seen;
  OnFailure(seen);
  return nullptr;
}

void StepReplay::OnFailure(const ShardObservation& seen) {
  switch (seen.code) {
    case Code::kNotYet:
      action_ = TaskRetry{.kept = next_ - 1, .pause = seen.pause};
      return;
    case Code::kRefused:
    case Code::kNeedsUpload:
    case Code::kTypeConflict:
      return GiveUp(TaskResult::kRefused, seen.reason);
    case Code::kExhausted:
      return GiveUp(TaskResult::kNodeFailed, seen.reason);
    case Code::kCut:
      return WaitOrGiveUp(WaitCause::kCut,
                          seen.reason + " (attempt " + std::to_string(memory_.cut_uploads) +
                              " of " + std::to_string(datanode::kCutUploadsMax) +
                              "), as it does when it creates or deletes a shard",
                          TaskResult::kNodeFailed);
    case Code::kOutOfWindow:
      return WaitOrGiveUp(WaitCause::kWindow, seen.reason, TaskResult::kNodeFailed);
    case Code::kTombstones:
      return WaitOrGiveUp(WaitCause::kTombstones, seen.reason, TaskResult::kRefused);
    case Code::kUnflushed:
      if (Waited(WaitCause::kNode) < kFlushPatience) break;
      return GiveUp(IsRetiring() ? TaskResult::kNodeFailed : TaskResult::kRefused, seen.reason);
    default:
      break;
  }
  if (seen.down_for >= NodePatience(move_grace_)) {
    return GiveUp(TaskResult::kNodeFailed, seen.reason);
  }
  WaitOrGiveUp(WaitCause::kNode, seen.reason, TaskResult::kNodeFailed);
}

void StepReplay::WaitOrGiveUp(WaitCause cause, const std::string& why, TaskResult result) {
  if (IsOverdue(cause)) return GiveUp(result, why);
  action_ = TaskRetry{checkpoint_, cause, why};
}

model::AdvanceTask StepReplay::Command(TaskStep to, Owners owners) const {
  return {.job = job_.id,
          .task = position_,
          .from = task_.step,
          .to = to,
          .missing_values = task_.missing_values + memory_.written,
          .owners = std::move(owners)};
}

void StepReplay::Advance(TaskStep to, Owners owners) { action_ = Command(to, std::move(owners)); }

void StepReplay::Conclude(TaskStep to, TaskResult result, std::string detail, Owners owners) {
  model::AdvanceTask command = Command(to, std::move(owners));
  command.result = result;
  command.detail = std::move(detail);
  action_ = std::move(command);
}

void StepReplay::Finish(TaskResult result, std::string detail, Owners owners) {
  Conclude(TaskStep::kFinished, result, std::move(detail), std::move(owners));
}

StepReplay::Owners StepReplay::Disown(NodeId node, Nodes required, bool is_unknown_copy) const {
  return model::ChangeShardOwners{.shard = task_.shard,
                                  .remove = node,
                                  .required = std::move(required),
                                  .is_unknown_copy = is_unknown_copy};
}

Duration StepReplay::Waited(WaitCause cause) const {
  const auto found = memory_.waited.find(cause);
  return found == memory_.waited.end() ? Duration::zero() : found->second;
}

bool StepReplay::IsOverdue(WaitCause cause) const {
  if (IsOptional()) return Waited(cause) >= kBriefPatience;
  const Duration unit = NodePatience(move_grace_);
  switch (cause) {
    case WaitCause::kCut:
      return memory_.cut_uploads >= datanode::kCutUploadsMax;
    case WaitCause::kWindow:
      return Waited(cause) >= unit * kWindowPatience;
    case WaitCause::kTombstones:
      return Waited(cause) >= (unit + CompactionTime(task_.bytes)) * kTombstonePatience;
    default:
      return Waited(cause) >= unit;
  }
}

bool StepReplay::IsOptional() const {
  return IsUndoing() || job_.kind == model::JobKind::kSweep || task_.kind == TaskKind::kCompare;
}

// A sweep's task may touch only a copy that a job has recorded. The record may have been removed
// since the sweep began, and sweeps started by an earlier release did not check for one.
bool StepReplay::IsRecordedForSweep() const {
  const model::CopyRecord* record = model::CopyRecordsOf(cluster_).Find(task_.shard, task_.source);
  return record != nullptr &&
         (record->origin == model::CopyOrigin::kUnfinished) == (task_.kind == TaskKind::kErase);
}

bool StepReplay::IsExpendable() const {
  return shard_ && shard_.database->name == kMonitorDatabaseName;
}

bool StepReplay::Owns(NodeId node) const { return std::ranges::contains(owners_, node); }

bool StepReplay::Exists(NodeId node) const {
  return model::FindDataNode(cluster_.public_state(), node) != nullptr;
}

std::string StepReplay::Address(NodeId id) const {
  const model::Node* node = model::FindDataNode(cluster_.public_state(), id);
  return node != nullptr ? node->tcp_address : "node " + std::to_string(id.value());
}

StepReplay::Nodes StepReplay::OwnersExcept(NodeId node, const Nodes& absent) const {
  Nodes owners = owners_;
  std::erase_if(owners, [&](NodeId owner) {
    return owner == node || owner == task_.replaced || std::ranges::contains(absent, owner);
  });
  return owners;
}

StepReplay::Nodes StepReplay::SourceFirst() const {
  Nodes donors = OwnersExcept(task_.destination, job_.absent);
  std::erase(donors, task_.source);
  if (Owns(task_.source)) donors.insert(donors.begin(), task_.source);
  std::erase_if(donors, [this](NodeId donor) { return !MayDonate(donor); });
  return donors;
}

StepReplay::Nodes StepReplay::DonorsWithFirst(NodeId first) const {
  Nodes donors = SourceFirst();
  std::ranges::stable_partition(donors, [first](NodeId donor) { return donor == first; });
  return donors;
}

std::string StepReplay::StrayAdvice(NodeId node) const {
  const std::string copy = Address(node) + " " + std::to_string(task_.shard.value());
  const model::NodeDisk* disk = model::DisksOf(cluster_).Find(node);
  if (disk != nullptr && disk->may_hold_deleted_points()) {
    return "run `strays delete " + copy +
           "` if points were deleted since its old disk was in use, " +
           "because `strays merge` would bring them back";
  }
  return "run `strays merge " + copy + "` or `strays delete " + copy + "`";
}

}  // namespace almanac::supervisor
