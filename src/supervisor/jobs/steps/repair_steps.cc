// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The step that compares or merges all owners of a shard.
#include <algorithm>
#include <map>
#include <utility>

#include "supervisor/jobs/steps/step_replay.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/room.h"

namespace almanac::supervisor {
namespace {

/// A repair repeats until a round finds nothing missing, which confirms the earlier writes.
constexpr unsigned kRepairRoundsMax = 5;

}  // namespace

// Values have no version, so a repair never overwrites one.
void StepReplay::MergeOwners() {
  const bool repairs = task_.kind == TaskKind::kRepair;
  Nodes owners = OwnersExcept(NodeId(), job_.absent);
  std::ranges::sort(owners);
  std::uint64_t missing = 0;
  std::uint64_t differing = 0;
  bool is_any_listed = owners.size() < 2;
  NodeId starved;  // Lacks values, and has no space for them.
  std::string type_conflict;
  std::string unconfirmed;
  std::string misdated;
  // By (from, to): how many values of `from` are missing on `to`. The reverse merge counts them.
  std::map<std::pair<NodeId, NodeId>, std::uint64_t> lacks;
  for (const NodeId to : owners) {
    const bool writes = repairs && !placement::IsMarkedFull(cluster_, to);
    // The task's destination is the last node that got an upload. Only higher ids follow.
    const Purpose purpose =
        writes && to > task_.destination ? Purpose::kMergeOrUpload : Purpose::kPlain;
    // The other owners mostly have the same values, so their counts must not be added.
    std::uint64_t lacking = 0;
    for (const NodeId from : owners) {
      if (from == to) continue;
      const auto known = lacks.find({from, to});
      if (known != lacks.end() && (known->second == 0 || !repairs)) {
        lacking = std::max(lacking, known->second);
        continue;
      }
      ShardOperation merge{Kind::kMerge, from, to, writes ? Mode::kAddMissing : Mode::kCompare,
                           purpose};
      merge.counts_surplus = from > to;
      const ShardObservation* pass =
          Ask(merge, {Code::kUnlisted, Code::kNeedsUpload, Code::kTypeConflict});
      if (pass == nullptr) return;
      if (pass->code == Code::kNeedsUpload) {
        return purpose == Purpose::kMergeOrUpload ? UploadToOwner(from, to) : OnFailure(*pass);
      }
      if (const auto& surplus = pass->merge.surplus) lacks[{to, from}] = *surplus;
      is_any_listed = is_any_listed || pass->code != Code::kUnlisted;
      if (pass->code == Code::kTypeConflict) type_conflict = pass->reason;
      if (unconfirmed.empty()) unconfirmed = pass->merge.unconfirmed;
      if (misdated.empty()) misdated = pass->merge.misdated;
      if (repairs && !writes && pass->merge.missing > 0) starved = to;
      lacking = std::max(lacking, pass->merge.missing);
      differing = std::max(differing, pass->merge.differing);
    }
    missing += lacking;
  }
  if (starved != NodeId()) {
    return GiveUp(TaskResult::kRefused, placement::FullText(Address(starved)));
  }
  if (repairs && missing > 0 && memory_.rounds < kRepairRoundsMax) {
    action_ = TaskRetry{};
    return;
  }
  const std::optional<IndexFindings> indexes = CheckIndexes(owners);
  if (!indexes) return;
  if (!type_conflict.empty()) return GiveUp(TaskResult::kRefused, type_conflict);
  if (!repairs && owners.size() == 1) is_any_listed = indexes->is_any_listed;
  FinishMerge({missing, differing, is_any_listed, std::move(unconfirmed), std::move(misdated)},
              *indexes);
}

void StepReplay::FinishMerge(ValueFindings values, const IndexFindings& indexes) {
  const bool repairs = task_.kind == TaskKind::kRepair;
  model::AdvanceTask command = Command(TaskStep::kFinished, std::nullopt);
  command.detail = std::move(values.unconfirmed);
  const bool differs =
      values.missing > 0 || (!repairs && values.differing > 0) || indexes.is_incomplete;
  command.result = differs ? TaskResult::kDiffers : TaskResult::kDone;
  command.differing_values = values.differing;
  if (!repairs) command.missing_values = values.missing;
  if (repairs && values.differing > 0) command.detail = "values that differ were left as they are";
  if (repairs && values.missing > 0) command.detail = "values were still missing in the last round";
  if (!indexes.detail.empty()) {
    command.detail = indexes.detail + (command.detail.empty() ? "" : "; ") + command.detail;
  }
  if (!values.misdated.empty()) {
    command.detail += (command.detail.empty() ? "" : "; ") + values.misdated;
  }
  if (!values.is_any_listed) {
    command.result = TaskResult::kUnknownCopy;
    command.detail = "no owner lists the shard";
  }
  action_ = std::move(command);
}

// First merges the values that only `to` has, so that queries see them while `to` is disowned.
void StepReplay::UploadToOwner(NodeId from, NodeId to) {
  if (Ask({Kind::kMerge, to, from}, {Code::kUnlisted}) == nullptr) return;
  action_ = model::RefillReplica{job_.id, position_, from, to};
}

}  // namespace almanac::supervisor
