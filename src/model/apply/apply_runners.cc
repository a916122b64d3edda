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
#include "model/expiry.h"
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
    case DropEverywhere::kType:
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

void ExcuseExpiry(Draft& draft, NodeId node) {
  EditRunners(draft, [&](std::vector<QueryRunner>& runners) {
    for (QueryRunner& runner : runners) {
      if (runner.node != node || runner.expired_until == 0) continue;
      runner.is_unsafe = false;
      runner.expired_until = 0;
    }
  });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const GrantQueries& command, const EntryContext& entry) {
  const PassLease& pass = command.pass;
  const Lease* lease = FindLease(*draft.internal.leases, kContinuousQuerier);
  if (pass.from != (lease == nullptr ? NodeId() : lease->owner)) return Rejected(text::kLeaseHeld);
  const bool is_plain = lease == nullptr || (pass.from == pass.to && pass.idle_since == 0);
  const AcquireLease plain{std::string(kContinuousQuerier), pass.to, pass.duration};
  if (command.excuses_expiry) ExcuseExpiry(draft, pass.to);
  Outcome outcome = is_plain ? ApplyTo(draft, plain, entry) : ApplyTo(draft, pass, entry);
  if (!outcome.ok()) return outcome;
  EditRunners(draft, [&](std::vector<QueryRunner>& runners) {
    for (const QueryRunner& given : command.runners) {
      auto place = std::ranges::lower_bound(runners, given.node, {}, &QueryRunner::node);
      if (place == runners.end() || place->node != given.node) place = runners.emplace(place);
      const QueryRunner stored = std::exchange(*place, given);
      place->is_unsafe = stored.is_unsafe;
      place->expired_until = stored.expired_until;
      if (draft.internal.feature_level < FeatureLevel::kTurns)
        place->granted_at = place->period = place->ahead_since = 0;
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
  const bool may_be_expiry = std::holds_alternative<DeleteShardGroup>(command) &&
                             before.feature_level() >= FeatureLevel::kTurns;
  const auto is_taken = [&](const Shard& shard) { return IsShardTakenAway(before, after, shard); };
  EditRunners(after, [&](std::vector<QueryRunner>& runners) {
    for (QueryRunner& runner : runners) {
      // The record of an active holder lags behind its runs, which are all ordinary ones.
      const bool is_active = runner.node == lease->owner && now < runner.granted_until;
      if (is_active || (runner.is_unsafe && runner.expired_until == 0)) continue;
      const auto check = [&](const RetentionPolicy& policy, const ShardGroup& group) {
        if (std::ranges::none_of(group.shards, is_taken)) return;
        const bool is_expiry =
            may_be_expiry && CountsAsExpired(ExpiryOf(policy, group), entry.wall_now);
        runner.is_unsafe = true;
        runner.expired_until = is_expiry ? std::max(runner.expired_until, group.end_time) : 0;
      };
      ForEachRereadGroup(before, queries, runner.last_run, now, check);
    }
  });
}

}  // namespace almanac::model
