// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/random_commands.h"

#include <utility>
#include <vector>

#include "model/apply/retention_rules.h"

namespace almanac::model {

std::string RandomCommands::Name(const char* prefix, std::uint64_t count) {
  return prefix + std::to_string(Below(count));
}

UnixNanos RandomCommands::Time() {
  switch (Below(20)) {
    case 0:
      return kMinTime + static_cast<UnixNanos>(Below(3));
    case 1:
      return kMaxTime - static_cast<UnixNanos>(Below(3));
    default:
      return static_cast<UnixNanos>(Below(200)) * kHour - 50 * kHour;
  }
}

RetentionPolicySpec RandomCommands::PolicySpec() {
  const std::int64_t durations[] = {0, 0, kHour, 5 * kHour, kDay, 7 * kDay};
  return {PolicyName(), 0, durations[Below(6)], static_cast<std::uint32_t>(1 + Below(3))};
}

ShardGroup RandomCommands::Group() {
  ShardGroup group;
  group.id = ShardGroupId(Below(12));
  group.start_time = Time();
  group.end_time = Time();
  if (Below(4) == 0) group.truncated_at = Time();
  if (Below(4) == 0) group.deleted_at = 1 + static_cast<UnixNanos>(Below(40)) * kDay;
  for (std::uint64_t shard = Below(3); shard-- > 0;) {
    group.shards.push_back(
        model::Shard{Shard(), std::vector<ShardOwner>{{Node(), {}}, {Node(), {}}}, {}});
  }
  return group;
}

std::shared_ptr<const PublicState> RandomCommands::State() {
  auto state = std::make_shared<PublicState>();
  state->max_node_id = NodeId(Below(8));
  state->max_shard_group_id = ShardGroupId(Below(12));
  state->max_shard_id = ShardId(Below(40));
  state->data_nodes = Ref<NodeList>(NodeList{{{Node(), "a", "a", {}}, {Node(), "b", "b", {}}}});
  for (std::uint64_t i = Below(4); i-- > 0;) {
    Database database;
    database.name = DatabaseName();
    for (std::uint64_t j = Below(4); j-- > 0;) {
      RetentionPolicy policy;
      policy.name = PolicyName();
      policy.shard_group_duration = kDay;
      policy.replica_n = 1;
      std::vector<ShardGroup> groups(Below(30));
      for (ShardGroup& group : groups) group = Group();
      policy.shard_groups = MakeShardGroups(std::move(groups));
      database.retention_policies.Append(std::move(policy));
    }
    state->databases.Append(std::move(database));
  }
  return state;
}

Command RandomCommands::NextShardCommand() {
  switch (Below(10)) {
    case 0:
      return DeleteShardGroup{DatabaseName(), PolicyName(), ShardGroupId(Below(12))};
    case 1:
      return DropShard{Shard()};
    case 2:
      return CopyShardOwner{Shard(), Node()};
    case 3:
      return RemoveShardOwner{Shard(), Node()};
    case 4:
      return TruncateShardGroups{Time()};
    default:
      return CreateShardGroup{DatabaseName(), PolicyName(), Time()};
  }
}

Command RandomCommands::NextRareCommand() {
  switch (Below(13)) {
    case 0:
      return SetData{State()};
    case 1:
      return PruneShardGroups{};
    case 2:
      return DropDatabase{DatabaseName()};
    case 3:
      return DropRetentionPolicy{DatabaseName(), PolicyName()};
    case 4:
      return DeleteDataNode{Node()};
    case 5:
      return RegisterMember{Address(), Address(), NodeId()};
    case 6:
      return UpdateMember{RaftId(Below(5)), Address(), Address()};
    case 7:
      return ForgetMember{RaftId(Below(5))};
    case 8:
      return BeginRemoval{RaftId(Below(5)), Node(), Address(), Address(), Below(2) == 0, "r"};
    case 9:
      return ConfirmMemberOut{RaftId(Below(5))};
    case 10:
      return FinishRemoval{RaftId(Below(5))};
    case 11:
      return AcquireLease{Address(), Node(), static_cast<std::int64_t>(Below(100))};
    default:
      return AbandonRemoval{RaftId(Below(5))};
  }
}

Command RandomCommands::Next() {
  switch (Below(16)) {
    case 0:
      return CreateDatabase{DatabaseName(), std::nullopt};
    case 1:
      return CreateRetentionPolicy{DatabaseName(), PolicySpec(), Below(2) == 0};
    case 2: {
      UpdateRetentionPolicy update;
      update.database = DatabaseName();
      update.name = PolicyName();
      update.new_name = PolicyName();
      return update;
    }
    case 3:
      return CreateDataNode{Address(), Address()};
    case 4:
      return CreateMetaNode{Address(), Address(), Below(5)};
    case 5:
      return CreateUser{Name("user", 4), "hash", Below(2) == 0};
    case 6:
      return SetPrivilege{Name("user", 4), DatabaseName(), 3};
    case 7:
      return DropUser{Name("user", 4)};
    case 8:
      return NextRareCommand();
    default:
      return NextShardCommand();
  }
}

std::shared_ptr<const Cluster> Rebuilt(const Cluster& cluster) {
  PublicState state = cluster.public_state();
  std::vector<Database> databases;
  cluster.public_state().databases.ForEach([&](Database database) {
    std::vector<RetentionPolicy> policies;
    database.retention_policies.ForEach([&](RetentionPolicy policy) {
      std::vector<ShardGroup> groups;
      policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) { groups.push_back(*group); });
      policy.shard_groups = MakeShardGroups(std::move(groups));
      policies.push_back(std::move(policy));
    });
    database.retention_policies = NamedList<RetentionPolicy>::FromVector(std::move(policies));
    databases.push_back(std::move(database));
  });
  state.databases = NamedList<Database>::FromVector(std::move(databases));
  std::vector<User> users;
  cluster.public_state().users.ForEach([&](User user) {
    std::vector<Grant> grants;
    user.grants.ForEach([&](const Grant& grant) { grants.push_back(grant); });
    user.grants = Grants::FromVector(grants);
    users.push_back(std::move(user));
  });
  state.users = Users::FromVector(std::move(users));
  PrivateState internal = cluster.private_state();
  std::vector<ClientSession> sessions;
  internal.sessions.ForEach([&](const ClientSession& session) { sessions.push_back(session); });
  internal.sessions = ClientSessions::FromOldest(std::move(sessions));
  return std::make_shared<const Cluster>(std::move(state), std::move(internal));
}

}  // namespace almanac::model
