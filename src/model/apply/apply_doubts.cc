// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The changes of the record of copies (conditions/doubts.h). Below the feature level kDoubts, the
// record stays empty.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/conditions/doubts.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

template <typename EditStates>
void EditCopyStates(Draft& draft, EditStates&& edit) {
  if (draft.internal.feature_level < FeatureLevel::kDoubts) return;
  Observations observations = ObservationsOf(draft.internal);
  edit(observations.copies);
  if (observations.copies.empty() && !draft.internal.observations) return;
  draft.internal.observations = std::make_shared<const Observations>(std::move(observations));
}

ShardOwners OwnersOfLiveShard(const Draft& draft, ShardId shard) {
  const ShardPlace place = draft.shard_index.Find(draft.state.databases, shard);
  if (!place || !place.group->is_live()) return {};
  return std::ranges::find(place.group->shards, shard, &Shard::id)->owners;
}

void StoreAbsences(Draft& draft, const std::vector<Absence>& absences) {
  if (absences.empty() || draft.internal.feature_level < Absence::kLevel) return;
  Observations observations = ObservationsOf(draft.internal);
  std::vector<Absence>& record = observations.absences;
  for (const Absence& absence : absences) {
    std::erase_if(record, [&](const Absence& each) { return each.node == absence.node; });
    record.push_back(absence);
  }
  std::erase_if(
      record, [&](const Absence& each) { return FindDataNode(draft.state, each.node) == nullptr; });
  std::ranges::sort(record, {}, &Absence::node);
  draft.internal.observations = std::make_shared<const Observations>(std::move(observations));
}

}  // namespace

Outcome ApplyTo(Draft& draft, const NoteCopies& command, const EntryContext& entry) {
  for (const CopyChange& change : command.changes) {
    for (const Doubt& doubt : change.opened) {
      if (doubt.cause <= DoubtCause::kJoining || doubt.cause > DoubtCause::kLostPoints) {
        return Rejected("the doubt has an invalid cause");
      }
    }
  }
  for (const NoteFiles& files : command.files) {
    if (Outcome noted = ApplyTo(draft, files, entry); !noted.ok()) return noted;
  }
  EditCopyStates(draft, [&](CopyStates& record) {
    for (const CopyChange& change : command.changes) {
      if (OwnersOfLiveShard(draft, change.shard).Contains(change.node)) {
        PutState(record,
                 Amended(StateOfCopy(record, change.shard, change.node), change, entry.log_index));
      } else {
        PutState(record, {change.shard, change.node});
      }
    }
  });
  StoreAbsences(draft, command.absences);
  return ApplyTo(draft, command.shards, entry);
}

void ResetCopyState(Draft& draft, ShardId shard, NodeId node, const EntryContext& entry) {
  const bool is_owner = OwnersOfLiveShard(draft, shard).Contains(node);
  EditCopyStates(draft, [&](CopyStates& record) {
    PutState(record, {shard, node, is_owner ? entry.log_index : LogIndex()});
  });
}

void ResetCopyStates(Draft& draft, ShardId shard, const EntryContext& entry) {
  const ShardOwners owners = OwnersOfLiveShard(draft, shard);
  for (const ShardOwner& owner : owners) ResetCopyState(draft, shard, owner.node_id, entry);
}

void DropCopyStates(Draft& draft, const std::function<bool(const CopyState&)>& is_dropped) {
  EditCopyStates(draft, [&](CopyStates& record) {
    record.EraseIf([&](const auto& each) { return is_dropped(each.value); });
  });
}

Outcome NoteRestoredShards(Draft& draft, const std::vector<ShardNote>& notes,
                           const EntryContext& entry) {
  if (notes.empty() || draft.internal.feature_level < FeatureLevel::kDoubts) return {};
  NoteCopies restored{.shards = {notes}};
  for (const ShardNote& note : notes) {
    const ShardOwners owners = OwnersOfLiveShard(draft, note.shard);
    // The owners' clocks are unknown here, so the baseline gets the earliest possible time.
    for (const ShardOwner& owner : owners) {
      restored.changes.push_back({.shard = note.shard, .node = owner.node_id, .held_at = 1});
    }
  }
  return ApplyTo(draft, restored, entry);
}

void UpdateJoinDoubt(Draft& draft, ShardTask& task, const EntryContext& entry) {
  if (!task.is_behind || task.wait == TaskWait::kReady) return;
  task.is_behind = HasJoined(task) && task.wait != TaskWait::kCaughtUp;
  if (!OwnersOfLiveShard(draft, task.shard).Contains(task.destination)) return;
  Doubt doubt{DoubtCause::kJoining, entry.log_index, entry.wall_now.unix_nanos,
              JobsOf(draft.internal).last_id};
  EditCopyStates(draft, [&](CopyStates& record) {
    CopyState state = StateOfCopy(record, task.shard, task.destination);
    if (task.is_behind) {
      if (FindDoubt(state, doubt.cause) == nullptr) OpenDoubt(state, doubt);
    } else if (CloseDoubt(state, doubt.cause) && task.result >= TaskResult::kCancelled) {
      // The node stays an owner, but no job completes its copy any more.
      doubt.cause = DoubtCause::kMissedWrites;
      OpenDoubt(state, doubt);
    }
    PutState(record, std::move(state));
  });
}

}  // namespace almanac::model
