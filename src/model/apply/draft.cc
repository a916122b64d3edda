// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/draft.h"

#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

/// To change one shard's entry in the index costs as much as to pass over that many at most: less
/// where they are neighbours.
constexpr std::size_t kShardsPassedPerChange = 16;

}  // namespace

std::expected<PolicyPlace, Outcome> Draft::FindPolicy(std::string_view database,
                                                      std::string_view policy) const {
  const std::optional<Ordinal> database_place = state.databases.OrdinalOf(database);
  if (!database_place) return std::unexpected(DatabaseNotFound(database));
  const auto& policies = state.databases.Get(*database_place)->retention_policies;
  // By exact name, which may be empty: an update can rename a policy to that.
  const std::optional<Ordinal> policy_place = policies.OrdinalOf(policy);
  if (!policy_place) return std::unexpected(RetentionPolicyNotFound(policy));
  return PolicyPlace{*database_place, *policy_place, policies.Get(*policy_place)};
}

void Draft::ReplacePolicy(const PolicyPlace& place, RetentionPolicy next) {
  Database database = *state.databases.Get(place.database);
  database.retention_policies.Replace(place.policy, std::move(next));
  state.databases.Replace(place.database, std::move(database));
}

void Draft::ReplaceGroup(const PolicyPlace& place, std::size_t index, ShardGroup next) {
  RetentionPolicy policy = *place.value;
  const Ref<ShardGroup> before = policy.shard_groups.at(index);
  const Ref<ShardGroup> group(std::move(next));
  policy.shard_groups.Set(index, group);
  ReplacePolicy(place, std::move(policy));
  IndexChanges({{&*before, &*group}});
}

void Draft::IndexChanges(const std::vector<GroupChange>& changes) {
  if (!shard_index.is_exact()) return;
  std::size_t shards = 0;
  for (const GroupChange& change : changes) shards += change.before->shards.size();
  if (shards * kShardsPassedPerChange > shard_index.size()) {
    shard_index = ShardIndex::Build(state.databases);
    return;
  }
  for (const GroupChange& change : changes) {
    if (change.after != nullptr) {
      shard_index.ReplaceGroup(*change.before, *change.after);
    } else {
      shard_index.RemoveGroup(*change.before);
    }
  }
}

void Draft::ForgetShardsOf(Ordinal database, Ordinal policy, const RetentionPolicy& value) {
  if (value.shard_groups.size() * kShardsPassedPerChange > shard_index.size()) {
    shard_index.RemoveAll(database, policy);
    return;
  }
  value.shard_groups.ForEach(
      [&](const Ref<ShardGroup>& group) { shard_index.RemoveGroup(*group); });
}

}  // namespace almanac::model
