// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/backups/restores.h"

#include <algorithm>

#include "model/cluster.h"

namespace almanac::model {
namespace {

std::uint64_t AsWord(std::int64_t number) { return static_cast<std::uint64_t>(number); }

void AddRestoredGroup(DigestBuilder& builder, const RestoredGroup& group) {
  builder.Add(group.id.value()).Add(AsWord(group.start_time)).Add(AsWord(group.end_time));
  builder.Add(std::uint64_t{group.truncated_at.has_value()});
  builder.Add(AsWord(group.truncated_at.value_or(0))).Add(group.shards.size());
  for (const RestoredShard& shard : group.shards) {
    builder.Add(shard.source.value()).Add(shard.id.value()).Add(shard.owners.size());
    for (const NodeId owner : shard.owners) builder.Add(owner.value());
  }
}

}  // namespace

Digest StateDigest(const RestorePlan& plan) {
  DigestBuilder builder;
  for (const RestoredDatabase& database : plan.databases) {
    builder.Add(database.name).Add(database.default_policy).Add(database.policies.size());
    for (const RestoredPolicy& policy : database.policies) {
      builder.Add(policy.name).Add(AsWord(policy.duration));
      builder.Add(AsWord(policy.shard_group_duration)).Add(std::uint64_t{policy.replica_n});
      builder.Add(policy.groups.size());
      for (const RestoredGroup& group : policy.groups) AddRestoredGroup(builder, group);
    }
    builder.Add(database.queries.size());
    for (const RestoredQuery& query : database.queries) builder.Add(query.name).Add(query.query);
  }
  return builder.Finish();
}

std::int64_t Restores::LastCompleteBackupAt(std::int64_t wall_now, std::int64_t cluster_now) const {
  // Smaller differences are ordinary drift, which should not make the reported time vary.
  constexpr std::int64_t kDriftMax = 60'000'000'000;
  const std::int64_t passed = cluster_now - last_complete_cluster_time.value_or(cluster_now);
  const std::int64_t latest = wall_now - std::max<std::int64_t>(passed, 0);
  return last_complete_backup != 0 && last_complete_backup - kDriftMax > latest
             ? latest
             : last_complete_backup;
}

Digest StateDigest(const Restores& restores) {
  DigestBuilder builder;
  builder.Add(restores.last_id).Add(AsWord(restores.last_complete_backup));
  if (const auto time = restores.last_complete_cluster_time) builder.Add(AsWord(*time));
  if (const auto& doubtful = restores.doubtful) {
    builder.Add(doubtful->name).Add(doubtful->selection).Add(doubtful->shards);
  }
  for (const OpenRestore& open : restores.open) {
    builder.Add(open.id).Add(open.source).Add(open.backup).Add(open.runner);
    builder.Add(AsWord(open.held_until)).Add(AsWord(open.held_until_wall));
    builder.Add(AsWord(open.begun_at)).Add(open.shards_after.value()).Add(open.last_shard.value());
    builder.Add(open.groups_after.value()).Add(open.last_group.value()).Add(open.plan.digest());
  }
  return builder.Finish();
}

const OpenRestore* Restores::Find(std::uint64_t id) const {
  const auto found = std::ranges::find(open, id, &OpenRestore::id);
  return found == open.end() ? nullptr : &*found;
}

const OpenRestore* Restores::FindByDatabase(std::string_view name) const {
  for (const OpenRestore& restore : open) {
    const std::vector<RestoredDatabase>& databases = restore.plan->databases;
    if (std::ranges::contains(databases, name, &RestoredDatabase::name)) {
      return &restore;
    }
  }
  return nullptr;
}

const Restores& RestoresOf(const PrivateState& state) {
  static const Restores none;
  return state.restores ? *state.restores : none;
}

const Restores& RestoresOf(const Cluster& cluster) { return RestoresOf(cluster.private_state()); }

bool IsReservedByRestore(const Cluster& cluster, ShardId shard) {
  return std::ranges::any_of(RestoresOf(cluster).open, [&](const OpenRestore& restore) {
    return restore.shards_after < shard && shard <= restore.last_shard;
  });
}

}  // namespace almanac::model
