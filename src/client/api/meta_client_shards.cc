// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: shard groups and shards.
//
// Layer: client.
#include <limits>
#include <utility>

#include "almanac/meta_client.h"
#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "model/commands.h"
#include "model/lookups.h"

namespace almanac {

using client::RunCommand;

namespace {

/// By exact name, as the commands have it. Elsewhere "" is the default policy.
RetentionPolicyView PolicyNamed(const Metadata& version, std::string_view database,
                                std::string_view name) {
  const model::Database* in = model::FindDatabase(*version.cluster(), database);
  return RetentionPolicyView(in == nullptr ? nullptr : model::FindRetentionPolicy(*in, name));
}

}  // namespace

Expected<Held<ShardGroupView>> MetaClient::CreateShardGroup(std::string database,
                                                            std::string policy, UnixNanos time,
                                                            Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  // A group ends at the latest there, and covers nothing of it: each call would make one more.
  if (time == std::numeric_limits<UnixNanos>::max()) {
    return ClientError{ClientErrorCode::kInvalid,
                       "the timestamp is outside the range of valid point times"};
  }
  Metadata now = metadata();
  if (const DatabaseView in = now.FindDatabase(database); in && policy.empty()) {
    policy = in.default_retention_policy();
  }
  const auto group_in = [&](const Metadata& version) {
    const RetentionPolicyView found = PolicyNamed(version, database, policy);
    return found ? found.ShardGroupAt(time) : ShardGroupView();
  };
  if (const ShardGroupView group = group_in(now)) {
    return Held<ShardGroupView>{std::move(now), group};
  }
  auto after = core_->Execute(model::CreateShardGroup{database, policy, time}, deadline);
  if (!after) return after.error();
  if (!after->FindDatabase(database)) return client::Refusal("database not found: " + database);
  if (!PolicyNamed(*after, database, policy)) {
    return ClientError{ClientErrorCode::kNotFound,
                       "retention policy deleted after shard group created"};
  }
  const ShardGroupView group = group_in(*after);
  return Held<ShardGroupView>{std::move(*after), group};
}

Expected<void> MetaClient::DeleteShardGroup(std::string database, std::string policy,
                                            std::uint64_t shard_group_id, Timeout timeout) {
  return RunCommand(
      *core_,
      model::DeleteShardGroup{std::move(database), std::move(policy), ShardGroupId(shard_group_id)},
      timeout);
}

Expected<std::uint64_t> MetaClient::PrecreateShardGroups(UnixNanos from, UnixNanos to,
                                                         Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  struct Wanted {
    std::string database;
    std::string policy;
    UnixNanos time;
  };
  std::vector<Wanted> wanted;
  const Metadata now = metadata();
  now.ForEachDatabase([&](DatabaseView database) {
    database.ForEachRetentionPolicy([&](RetentionPolicyView policy) {
      if (policy.shard_group_count() == 0) return;
      const ShardGroupView last = policy.shard_group(policy.shard_group_count() - 1);
      const UnixNanos end = last.end_time();
      if (last.deleted_at() || end <= from || end >= to) return;
      const UnixNanos next = end == std::numeric_limits<UnixNanos>::max() ? end : end + 1;
      if (policy.ShardGroupAt(next)) return;
      wanted.push_back({std::string(database.name()), std::string(policy.name()), next});
    });
  });
  std::uint64_t made = 0;
  std::optional<ClientError> failure;
  for (const Wanted& group : wanted) {
    const auto left = deadline - core_->clock().Now();
    if (auto created = CreateShardGroup(group.database, group.policy, group.time, left)) {
      if (*created) ++made;
    } else if (!failure) {
      failure = created.error();
    }
  }
  if (failure) return *failure;
  return made;
}

Expected<void> MetaClient::TruncateShardGroups(UnixNanos time, Timeout timeout) {
  return RunCommand(*core_, model::TruncateShardGroups{time}, timeout);
}

Expected<void> MetaClient::PruneShardGroups(Timeout timeout) {
  return RunCommand(*core_, model::PruneShardGroups{}, timeout);
}

Expected<void> MetaClient::DropShard(std::uint64_t shard_id, Timeout timeout) {
  return RunCommand(*core_, model::DropShard{ShardId(shard_id)}, timeout);
}

Expected<void> MetaClient::CopyShardOwner(std::uint64_t shard_id, std::uint64_t node_id,
                                          Timeout timeout) {
  return RunCommand(*core_, model::CopyShardOwner{ShardId(shard_id), NodeId(node_id)}, timeout);
}

Expected<void> MetaClient::RemoveShardOwner(std::uint64_t shard_id, std::uint64_t node_id,
                                            Timeout timeout) {
  return RunCommand(*core_, model::RemoveShardOwner{ShardId(shard_id), NodeId(node_id)}, timeout);
}

}  // namespace almanac
