// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that give a new upload to an owner whose copy is lost or lacks most values. Files
// are never uploaded to an owner, so these functions remove the node from the owners and go to the
// step `clear`. That step merges the old copy into the remaining owners, and then deletes it.
#include "model/conditions/disks.h"
#include "supervisor/jobs/steps/step_replay.h"

namespace almanac::supervisor {

// SettleCopies removes the node from the owners when the job starts. The node can still be an owner
// here only if release 0.3.0 started the job.
void StepReplay::DisownLostCopy() {
  const NodeId source = task_.source;
  const NodeId node = task_.destination;
  if (!Owns(node)) return Advance(TaskStep::kClear);
  if (!Owns(source)) {
    return Finish(TaskResult::kOwnersChanged, Address(source) + " does not own the shard");
  }
  const ShardObservation* kept = List(source);
  if (kept == nullptr) return;
  if (kept->code == Code::kUnlisted) {
    return Finish(TaskResult::kUnknownCopy, Address(source) + " does not list the shard either");
  }
  const ShardObservation* compared = Ask({Kind::kMerge, source, node, Mode::kCompare});
  if (compared == nullptr) return;
  if (compared->merge.missing == 0) return Finish(TaskResult::kDone, "no value is missing");
  Advance(TaskStep::kClear, Disown(node, {source}, false));
}

// A task repeats its upload at most once, and not from the node that sent the first, because the
// same files would lack the same values. The step `clear` also requires that the source is an
// owner, and the feature level kShardFiles for its copy records. A task of a move never repeats its
// upload, because that would split its database.
bool StepReplay::MayUploadAgainFrom(NodeId donor) const {
  return !memory_.has_uploaded_again && !IsInMove() &&
         donor != (memory_.donor == NodeId() ? task_.source : memory_.donor) &&
         Owns(task_.source) && MayDonate(task_.source);
}

// First merges the values that only the destination has into the donor, so that queries still see
// them while the destination is not an owner.
void StepReplay::UploadAgainToDestination(NodeId donor) {
  const NodeId node = task_.destination;
  if (Ask({Kind::kMerge, node, donor}, {Code::kUnlisted}) == nullptr) return;
  Advance(TaskStep::kClear, Disown(node, {task_.source, donor}, false));
}

}  // namespace almanac::supervisor
