// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The records of the data nodes that have run the continuous queries.
//
// Layer: model.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "model/queries/query_reach.h"

namespace almanac::model {
namespace {

/// Calls edit(runners), unless the lease has never been granted.
template <typename EditRecords>
void EditRunners(Draft& draft, const EditRecords& edit) {
  Leases next = *draft.internal.leases;
  const auto lease = std::ranges::find(next.leases, kContinuousQuerier, &Lease::name);
  if (lease == next.leases.end()) return;
  edit(lease->runners);
  draft.internal.leases = Ref<Leases>(std::move(next));
}

bool CanTakeShardsAway(const Command& command) {
  switch (TypeNumber(command)) {
    case DeleteDataNode::kType:
    case DeleteShardGroup::kType:
    case DropDatabase::kType:
    case DropRetentionPolicy::kType:
    case DropShard::kType:
    case GiveUpShards::kType:
    case RemoveShardOwner::kType:
    case SetData::kType:
      return true;
    default:
      return false;
  }
}

bool HasGivenUpShard(const PrivateState& state, ShardId id) {
  const ShardNote* note = ObservationsOf(state).notes.Find(id);
  return note != nullptr && note->presence == ShardPresence::kGivenUp;
}

/// Whether queries could read the shard's points before the command, and cannot afterwards.
bool IsShardTakenAway(const Cluster& before, const Draft& after, const Shard& shard) {
  if (shard.owners.empty() || HasGivenUpShard(before.private_state(), shard.id)) return false;
  const ShardPlace place = after.shard_index.Find(after.state.databases, shard.id);
  if (!place || !place.is_live || HasGivenUpShard(after.internal, shard.id)) return true;
  return std::ranges::none_of(shard.owners.list(), [&](const ShardOwner& owner) {
    return place.owners->Contains(owner.node_id);
  });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const GrantQueries& command, const EntryContext& entry) {
  const PassLease& pass = command.pass;
  const Lease* lease = FindLease(*draft.internal.leases, kContinuousQuerier);
  if (pass.from != (lease == nullptr ? NodeId() : lease->owner)) return Rejected(text::kLeaseHeld);
  const bool is_plain = lease == nullptr || (pass.from == pass.to && pass.idle_since == 0);
  const AcquireLease plain{std::string(kContinuousQuerier), pass.to, pass.duration};
  Outcome outcome = is_plain ? ApplyTo(draft, plain, entry) : ApplyTo(draft, pass, entry);
  if (!outcome.ok()) return outcome;
  EditRunners(draft, [&](std::vector<QueryRunner>& runners) {
    for (const QueryRunner& given : command.runners) {
      auto place = std::ranges::lower_bound(runners, given.node, {}, &QueryRunner::node);
      if (place == runners.end() || place->node != given.node) place = runners.emplace(place);
      const bool was_unsafe = place->is_unsafe;
      *place = given;
      place->is_unsafe = was_unsafe;
    }
    std::erase_if(runners, [&](const QueryRunner& runner) {
      return FindDataNode(draft.state, runner.node) == nullptr;
    });
  });
  return outcome;
}

Outcome ApplyTo(Draft& draft, const ForgetRunner& command, const EntryContext& /*entry*/) {
  EditRunners(draft, [&](std::vector<QueryRunner>& runners) {
    std::erase_if(runners, [&](const QueryRunner& runner) {
      return runner.node == command.node && runner.granted_until == command.granted_until;
    });
  });
  return {};
}

void MarkUnsafeRunners(const Cluster& before, Draft& after, const Command& command,
                       const EntryContext& entry) {
  const Lease* lease = FindLease(*before.private_state().leases, kContinuousQuerier);
  if (lease == nullptr || lease->runners.empty() || !CanTakeShardsAway(command)) return;
  const std::vector<QueryReach> queries = ReachesOfQueries(after.state);
  const UnixNanos now = entry.wall_now.unix_nanos;
  EditRunners(after, [&](std::vector<QueryRunner>& runners) {
    for (QueryRunner& runner : runners) {
      // The record of an active holder lags behind its runs, which are all ordinary ones.
      const bool is_active = runner.node == lease->owner && now < runner.granted_until;
      if (is_active || runner.is_unsafe) continue;
      ForEachRereadGroup(before, queries, runner.last_run, now,
                         [&](const RetentionPolicy& /*policy*/, const ShardGroup& group) {
                           for (const Shard& shard : group.shards) {
                             if (IsShardTakenAway(before, after, shard)) runner.is_unsafe = true;
                           }
                         });
    }
  });
}

}  // namespace almanac::model
