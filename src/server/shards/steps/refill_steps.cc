// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Refills: an owner whose copy lacks most values gets a new upload. Files are never uploaded onto
// an owner, so these functions disown the node and go to the step `clear`, which merges the old
// copy into the owners before it deletes it.
#include "server/shards/steps/step_replay.h"

namespace almanac::server {
namespace {

/// A copy that is smaller than another by both this factor and this many bytes has lost data: no
/// flush or compaction explains such a difference.
constexpr std::uint64_t kEvidentLossRatio = 4;
constexpr std::uint64_t kEvidentLossBytes = std::uint64_t{256} << 20;

}  // namespace

void StepReplay::DisownLostCopy() {
  const NodeId source = task_.source;
  const NodeId node = task_.destination;
  // An earlier task disowned the node, and then failed.
  if (!Owns(node)) return Advance(TaskStep::kClear);
  if (!Owns(source)) {
    return Finish(TaskResult::kOwnersChanged, Address(source) + " does not own the shard");
  }
  const ShardObservation* kept = List(source);
  if (kept == nullptr) return;
  if (kept->code == Code::kUnlisted) {
    return Finish(TaskResult::kUnknownCopy, Address(source) + " does not list the shard either");
  }
  const ShardObservation* hollow = List(node);
  if (hollow == nullptr) return;
  if (hollow->code == Code::kUnlisted) {
    // A node also omits a shard that failed to open. Creating the shard tells the two apart.
    if (Ask({Kind::kCreate, node}) == nullptr) return;
  } else if (kept->copy_bytes < hollow->copy_bytes * kEvidentLossRatio ||
             kept->copy_bytes < hollow->copy_bytes + kEvidentLossBytes) {
    const ShardObservation* pass = Ask({Kind::kMerge, source, node, Mode::kCompare});
    if (pass == nullptr) return;
    if (pass->merge.missing == 0) return Finish(TaskResult::kDone, "no value is missing");
  }
  Advance(TaskStep::kClear, Disown(node, {source}, false));
}

// A task refills once, and not from the node that sent its upload, whose files would leave the same
// gap. `clear` needs a source that is an owner, and the copy records of level kShardFiles.
bool StepReplay::MayRefillFrom(NodeId donor) const {
  return !memory_.has_refilled &&
         donor != (memory_.donor == NodeId() ? task_.source : memory_.donor) &&
         Owns(task_.source) && cluster_.feature_level() >= model::FeatureLevel::kShardFiles;
}

// First merges the values that only the destination has into the donor, so that queries still see
// them while the destination is not an owner.
void StepReplay::RefillDestination(NodeId donor) {
  const NodeId node = task_.destination;
  if (Ask({Kind::kMerge, node, donor}, {Code::kUnlisted}) == nullptr) return;
  Advance(TaskStep::kClear, Disown(node, {task_.source, donor}, false));
}

}  // namespace almanac::server
