// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The ways from an owner with a hollow copy to the step `clear`. A copy is never uploaded onto an
// owner: the node is disowned, and `clear` merges and proves its copy before it deletes it.
#include "server/shards/steps/step_replay.h"

namespace almanac::server {
namespace {

/// A flush or a compaction cannot make a copy both this many times smaller than another, and this
/// many bytes.
constexpr std::uint64_t kEvidentLossRatio = 4;
constexpr std::uint64_t kEvidentLossBytes = std::uint64_t{256} << 20;

}  // namespace

void StepReplay::DisownLostCopy() {
  const NodeId source = task_.source;
  const NodeId node = task_.destination;
  // An earlier task has disowned it, and failed.
  if (!Owns(node)) return Advance(TaskStep::kClear);
  if (!Owns(source)) {
    return Finish(TaskResult::kOwnersChanged, Address(source) + " does not own the shard");
  }
  const ShardObservation* kept = List(source);
  if (kept == nullptr) return;
  if (kept->verdict == Verdict::kUnlisted) {
    return Finish(TaskResult::kUnknownCopy, Address(source) + " does not list the shard either");
  }
  const ShardObservation* hollow = List(node);
  if (hollow == nullptr) return;
  if (hollow->verdict == Verdict::kUnlisted) {
    // Only an attempt to create the shard shows whether its files are there, but failed to open.
    if (Ask({Kind::kCreate, node}) == nullptr) return;
  } else if (kept->copy_bytes < hollow->copy_bytes * kEvidentLossRatio ||
             kept->copy_bytes < hollow->copy_bytes + kEvidentLossBytes) {
    const ShardObservation* pass = Ask({Kind::kMerge, source, node, Mode::kCompare});
    if (pass == nullptr) return;
    if (pass->merge.missing == 0) return Finish(TaskResult::kDone, "no value is missing");
  }
  Advance(TaskStep::kClear, Disown(node, {source}, false));
}

// The files of the node that sent the upload would leave the same gap. `clear` needs the source,
// and the record of a former owner.
bool StepReplay::MayRefillFrom(NodeId donor) const {
  return !memory_.has_refilled &&
         donor != (memory_.donor == NodeId() ? task_.source : memory_.donor) &&
         Owns(task_.source) && cluster_.feature_level() >= model::FeatureLevel::kShardFiles;
}

// First saves what only the destination has, so that queries keep seeing it.
void StepReplay::RefillDestination(NodeId donor) {
  const NodeId node = task_.destination;
  if (Ask({Kind::kMerge, node, donor}, {Verdict::kUnlisted}) == nullptr) return;
  Advance(TaskStep::kClear, Disown(node, {task_.source, donor}, false));
}

}  // namespace almanac::server
