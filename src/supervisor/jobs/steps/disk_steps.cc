// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the steps ask about disks. The state machine decides whether a task outlives a change of
// disk (model/apply/evidence_rules.h); these functions decide what it may do with the present ones.
#include <algorithm>
#include <string>
#include <utility>

#include "base/planted.h"
#include "supervisor/jobs/steps/step_replay.h"

namespace almanac::supervisor {

bool StepMemory::ForgetIfDiskChanged(const TaskInCluster& at) {
  const LogIndex read_as_of = std::max(disks_as_of, at.job.disks_as_of);
  disks_as_of = model::DisksAsOf(at.cluster);
  if (model::FindChangedDisk(at.cluster, at.task(), read_as_of) == NodeId()) return false;
  seen.clear();
  waited.clear();
  created.clear();
  rounds = 0;
  has_upload = is_merged = false;
  const model::NodeDisk* destination = model::DisksOf(at.cluster).Find(at.task().destination);
  if (destination != nullptr && destination->changed_in > read_as_of) {
    has_sent_files = false;
    probed = half_probed = NodeId();
  }
  donor = fuller = NodeId();
  return true;
}

model::OwnerDisks StepReplay::OwnerDisks(const Nodes& absent) const {
  if (!IsShardLive()) return {};
  return model::DisksOfOwners(model::DisksOf(cluster_), task_.shard, *shard_.owners, absent);
}

bool StepReplay::IsDisplaced(NodeId node) const {
  return model::DisksOf(cluster_).IsDisplaced(task_.shard, node);
}

bool StepReplay::HasChangedSincePlan(NodeId node) const {
  const model::NodeDisk* disk = model::DisksOf(cluster_).Find(node);
  return disk != nullptr && disk->changed_in > job_.disks_as_of;
}

// A repair has the operator's consent to its disks, because a change of disk ends it. An emptied
// disk needs the plan's consent too: old write-ahead logs may have survived beside it.
bool StepReplay::MayDonate(NodeId owner) const {
  return task_.kind == TaskKind::kRepair || !IsDisplaced(owner) ||
         !(HasChangedSincePlan(owner) ||
           model::DisksOf(cluster_).Find(owner)->may_hold_deleted_points());
}

std::string StepReplay::WhyDisksForbid() const {
  if (!model::ChangesOwners(task_.kind) || IsRetiring()) return "";
  if (IsAdmitted()) {
    return IsDisplaced(task_.destination) ? Address(task_.destination) + " has changed its disk"
                                          : "";
  }
  const model::OwnerDisks owners = OwnerDisks(job_.absent);
  const std::string advice = !OwnerDisks({}).sound.empty()
                                 ? "start each owner that is down, and run `heal` first"
                                 : "see docs/power_cuts.md after a power cut, start it on its "
                                   "newest disk, or accept the loss with `give-up-shards " +
                                       std::to_string(task_.shard.value()) +
                                       "`; then repeat the command";
  for (const NodeId node : owners.old) {
    if (node != task_.replaced)
      return Address(node) + " runs on an old disk, which may hold deleted points; " + advice;
  }
  const bool replaces_sound = task_.replaced != NodeId() && !IsDisplaced(task_.replaced);
  if (IsDisplaced(task_.source) && (replaces_sound || !MayDonate(task_.source))) {
    return Address(task_.source) + " has lost its copy; " + advice;
  }
  return "";
}

void StepReplay::CheckDisksBeforeDisowning() {
  const TaskAction command = action_;
  const auto* step = std::get_if<model::AdvanceTask>(&command);
  const auto* refill = std::get_if<model::RefillReplica>(&command);
  NodeId leaving = refill != nullptr ? refill->destination : NodeId();
  if (step != nullptr) leaving = step->owners.value_or(model::ChangeShardOwners()).remove;
  if (!Owns(leaving)) return;
  const model::Disowning disowning =
      model::JudgeDisowning(model::DisksOf(cluster_), task_.shard, *shard_.owners, job_.absent,
                            leaving, step != nullptr && model::DisownsMergedCopy(task_, *step));
  const bool is_undone = step != nullptr && step->result >= TaskResult::kCancelled;
  const auto keep_owner = [&](const std::string& why) {
    Finish(is_undone ? step->result : TaskResult::kNodeFailed,
           Address(leaving) + " stays an owner, because " + why);
  };
  if (disowning.loses_last_sound_copy) return keep_owner("the others have changed their disks");
  const ShardObservation* seen = Ask({Kind::kIdentify, leaving}, {Code::kFailed});
  if (seen == nullptr) return;
  // This wait has its own bound: the node's outage may have used up the patience for nodes.
  if (seen->code == Code::kOk || (PLANTED(OutageEndsWaitForDisk) && IsOverdue(WaitCause::kNode))) {
    action_ = command;
  } else if (IsOverdue(WaitCause::kDisk)) {
    keep_owner(seen->reason);
  } else {
    action_ = TaskRetry{checkpoint_, WaitCause::kDisk, seen->reason};
  }
}

std::string StepReplay::PossibleLoss(bool has_proof) const {
  using enum model::RetiredCopy;
  const std::string source = Address(task_.source);
  if (task_.retired == kRestored ||
      (has_proof && task_.retired == kSound && OwnerDisks({}).are_all_displaced())) {
    return "an owner was emptied, and has got the points of " + source +
           "; only writes since that node was disowned may be lost";
  }
  if (task_.kind == TaskKind::kMove && owners_.size() == 1 && HasChangedSincePlan(task_.source)) {
    return source + " has changed its disk; writes from the moment of the move may be lost";
  }
  return "";
}

}  // namespace almanac::supervisor
