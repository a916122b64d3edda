// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/doubts.h"

#include <algorithm>
#include <array>
#include <utility>

#include "model/lookups.h"

namespace almanac::model {

SequenceDigest CopyStateTraits::Of(const CopyState& state) {
  DigestBuilder builder;
  builder.Add(state.shard.value()).Add(state.node.value()).Add(state.reset_in.value());
  builder.Add(static_cast<std::uint64_t>(state.held_at));
  for (const Doubt& doubt : state.doubts) {
    builder.Add(static_cast<std::uint64_t>(doubt.cause)).Add(doubt.opened_in.value());
    builder.Add(static_cast<std::uint64_t>(doubt.seen_at)).Add(doubt.last_job.value());
    builder.Add(static_cast<std::uint64_t>(doubt.started)).Add(doubt.bytes);
  }
  return SequenceDigest(builder.Finish());
}

std::string_view Name(DoubtCause cause) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"unknown", "joining", "missed-writes", "dropped-handoff", "vanished", "recreated",
       "unopened", "unloaded", "lost-points"});
  const auto number = static_cast<std::size_t>(cause);
  return kNames[number < kNames.size() ? number : 0];
}

CopyState StateOfCopy(const CopyStates& record, ShardId shard, NodeId node) {
  const CopyState* found = record.Find(std::pair(shard, node));
  return found != nullptr ? *found : CopyState{shard, node};
}

void PutState(CopyStates& record, CopyState state) {
  const std::pair key(state.shard, state.node);
  if (state == CopyState{state.shard, state.node}) {
    record.Erase(key);
  } else if (record.size() < kCopyStatesMax || !state.doubts.empty() ||
             record.Find(key) != nullptr) {
    record.Set(key, std::move(state));
  }
}

const Doubt* FindDoubt(const CopyState& state, DoubtCause cause) {
  const auto found = std::ranges::find(state.doubts, cause, &Doubt::cause);
  return found != state.doubts.end() ? &*found : nullptr;
}

void OpenDoubt(CopyState& state, const Doubt& doubt) {
  CloseDoubt(state, doubt.cause);
  state.doubts.insert(std::ranges::lower_bound(state.doubts, doubt.cause, {}, &Doubt::cause),
                      doubt);
}

bool CloseDoubt(CopyState& state, DoubtCause cause) {
  return std::erase_if(state.doubts, [cause](const Doubt& each) { return each.cause == cause; }) >
         0;
}

CopyState Amended(CopyState state, const CopyChange& change, LogIndex entry) {
  if (change.reset_in != state.reset_in) return state;
  state.held_at = change.held_at.value_or(state.held_at);
  for (const Doubt& doubt : change.closed) std::erase(state.doubts, doubt);
  for (Doubt doubt : change.opened) {
    if (const Doubt* open = FindDoubt(state, doubt.cause)) {
      doubt.opened_in = open->opened_in;
      if (doubt == *open) continue;
    }
    doubt.opened_in = entry;
    OpenDoubt(state, doubt);
  }
  return state;
}

std::optional<CopyChange> ChangeBetween(const CopyState& from, const CopyState& to) {
  if (from.held_at == to.held_at && from.doubts == to.doubts) return std::nullopt;
  CopyChange change{from.shard, from.node, from.reset_in};
  if (from.held_at != to.held_at) change.held_at = to.held_at;
  for (const Doubt& doubt : to.doubts) {
    if (!std::ranges::contains(from.doubts, doubt)) change.opened.push_back(doubt);
  }
  for (const Doubt& doubt : from.doubts) {
    if (FindDoubt(to, doubt.cause) == nullptr) change.closed.push_back(doubt);
  }
  return change;
}

LogIndex DoubtsAsOf(const Cluster& cluster, ShardId shard) {
  LogIndex newest;
  const ShardView found = FindShard(cluster, shard);
  if (!found) return newest;
  for (const ShardOwner& owner : *found.owners) {
    const CopyState state = StateOfCopy(ObservationsOf(cluster).copies, shard, owner.node_id);
    for (const Doubt& doubt : state.doubts) newest = std::max(newest, doubt.opened_in);
  }
  return newest;
}

}  // namespace almanac::model
