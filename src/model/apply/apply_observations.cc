// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of observation_commands.h. Only they create observations, so entries below the level
// kShardFiles replay unchanged.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/conditions/observations.h"
#include "model/events/event.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

void StoreObservations(Draft& draft, Observations observations) {
  draft.internal.observations = std::make_shared<const Observations>(std::move(observations));
}

}  // namespace

void DropVerdict(Draft& draft, ShardId shard) {
  if (ObservationsOf(draft.internal).verdicts.Find(shard) == nullptr) return;
  Observations observations = ObservationsOf(draft.internal);
  observations.verdicts.Erase(shard);
  StoreObservations(draft, std::move(observations));
}

void DropConditions(Draft& draft, const std::function<bool(const NotedCondition&)>& is_dropped) {
  Observations observations = ObservationsOf(draft.internal);
  if (std::erase_if(observations.conditions, is_dropped) > 0) {
    StoreObservations(draft, std::move(observations));
  }
}

void DropConditions(Draft& draft, NodeId node) {
  DropConditions(draft, [node](const NotedCondition& noted) { return noted.node == node; });
}

Outcome ApplyTo(Draft& draft, const RecordVerdicts& command, const EntryContext&) {
  Observations observations = ObservationsOf(draft.internal);
  for (const ShardId shard : command.forgotten) observations.verdicts.Erase(shard);
  for (ShardVerdict verdict : command.verdicts) {
    const ShardId shard = verdict.shard;
    if (observations.verdicts.size() >= kVerdictsMax &&
        observations.verdicts.Find(shard) == nullptr) {
      continue;
    }
    verdict.problem = EventText(verdict.problem);
    // An older server ignores this field, and all replicas must agree.
    if (draft.internal.feature_level < FeatureLevel::kDoubts) verdict.copies.clear();
    observations.verdicts.Set(shard, std::move(verdict));
  }
  StoreObservations(draft, std::move(observations));
  return {};
}

Outcome ApplyTo(Draft& draft, const NoteNode& command, const EntryContext& entry) {
  if (FindDataNode(draft.state, command.node) == nullptr) {
    return Rejected("node not found");
  }
  if (command.condition != NodeCondition::kDown && command.condition != NodeCondition::kFull) {
    return Rejected("unknown condition");
  }
  if (!command.holds) {
    DropConditions(draft, [&](const NotedCondition& noted) {
      return noted.node == command.node && noted.condition == command.condition;
    });
  } else if (!ObservationsOf(draft.internal).Has(command.node, command.condition)) {
    Observations observations = ObservationsOf(draft.internal);
    observations.conditions.push_back({command.node, command.condition, entry.wall_now.unix_nanos});
    std::ranges::sort(observations.conditions);
    StoreObservations(draft, std::move(observations));
  }
  return {};
}

Outcome ApplyTo(Draft& draft, const NoteProcess& command, const EntryContext&) {
  if (FindDataNode(draft.state, command.process.node) == nullptr) return Rejected("node not found");
  Observations observations = ObservationsOf(draft.internal);
  std::erase_if(observations.processes, [&](const NotedProcess& each) {
    return each.node == command.process.node || FindDataNode(draft.state, each.node) == nullptr;
  });
  observations.processes.push_back(command.process);
  StoreObservations(draft, std::move(observations));
  return {};
}

Outcome ApplyTo(Draft& draft, const NoteLeader& command, const EntryContext&) {
  Observations observations = ObservationsOf(draft.internal);
  observations.leader = command.leader;
  StoreObservations(draft, std::move(observations));
  return {};
}

Outcome ApplyTo(Draft& draft, const NoteShards& command, const EntryContext&) {
  Observations observations = ObservationsOf(draft.internal);
  for (const ShardId shard : command.forgotten) {
    observations.notes.Erase(shard);
    while (const auto* copy = observations.copies.LowerBound(std::pair(shard, NodeId()))) {
      if (copy->value.shard != shard) break;
      observations.copies.Erase(std::pair(shard, copy->value.node));
    }
  }
  for (ShardNote note : command.notes) {
    if (note.presence < ShardPresence::kWritten || note.presence > ShardPresence::kGivenUp) {
      return Rejected("unknown presence");
    }
    // An older server ignores this field, and all replicas must agree.
    if (draft.internal.feature_level < FeatureLevel::kEvidence) note.missed_by.clear();
    const ShardNote* old = observations.notes.Find(note.shard);
    if (old == nullptr && observations.notes.size() >= kShardNotesMax) continue;
    if (old != nullptr && old->presence == ShardPresence::kGivenUp &&
        note.presence == ShardPresence::kLost) {
      note.presence = ShardPresence::kGivenUp;
    }
    observations.notes.Set(note.shard, note);
  }
  StoreObservations(draft, std::move(observations));
  return {};
}

Outcome ApplyTo(Draft& draft, const GiveUpShards& command, const EntryContext& entry) {
  for (const ShardId shard : command.shards) {
    const ShardNote* note = ObservationsOf(draft.internal).notes.Find(shard);
    if (note == nullptr || note->presence == ShardPresence::kWritten) {
      return Rejected("shard " + std::to_string(shard.value()) + " is not recorded as lost");
    }
  }
  GiveUpNoted(draft, command.shards);
  for (const ShardId shard : command.shards) ResetCopyStates(draft, shard, entry);
  return {};
}

void GiveUpNoted(Draft& draft, const std::vector<ShardId>& shards) {
  DropDisplaced(draft, shards, NodeId());
  if (shards.empty() || ObservationsOf(draft.internal).notes.empty()) return;
  Observations observations = ObservationsOf(draft.internal);
  for (const ShardId shard : shards) {
    const ShardNote* old = observations.notes.Find(shard);
    if (old == nullptr) continue;
    ShardNote note = *old;
    note.presence = ShardPresence::kGivenUp;
    observations.notes.Set(shard, note);
  }
  StoreObservations(draft, std::move(observations));
}

void DropShardNotes(Draft& draft, const std::function<bool(ShardId)>& is_dropped) {
  DropCopyStates(draft, [&](const CopyState& state) { return is_dropped(state.shard); });
  if (ObservationsOf(draft.internal).notes.empty()) return;
  Observations observations = ObservationsOf(draft.internal);
  observations.notes.EraseIf([&](const auto& entry) { return is_dropped(entry.value.shard); });
  StoreObservations(draft, std::move(observations));
}

}  // namespace almanac::model
