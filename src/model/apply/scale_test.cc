// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a command costs where there are many shard groups: printed, and bounded so generously that
// only a change of order (a copy or a scan of everything) can fail.
//
// Layer: model (test).
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <malloc.h>

#include <gtest/gtest.h>

#include "base/clock.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "model/cluster.h"
#include "model/index/shard_table.h"
#include "model/lookups.h"
#include "testing/slowness.h"

namespace almanac::model {
namespace {

using ClusterPtr = std::shared_ptr<const Cluster>;

/// Three data nodes, a user, and one policy with that many groups of an hour, each with three
/// shards.
ClusterPtr ClusterWithGroups(int count) {
  ClusterPtr cluster = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  const auto apply = [&](const Command& command) {
    cluster = Apply(cluster, command, EntryContext{}).next;
  };
  for (const std::string node : {"d1", "d2", "d3"}) apply(CreateDataNode{node, node});
  apply(CreateUser{"ann", "hash", false});
  apply(CreateDatabase{"db", RetentionPolicySpec{"rp", 0, kHour, 2}});
  for (int i = 0; i < count; ++i) apply(CreateShardGroup{"db", "rp", i * kHour});
  return cluster;
}

/// Mean microseconds of an Apply with both digests, while the version before it is retained.
template <typename MakeCommand>
double MicrosecondsOf(ClusterPtr cluster, int rounds, MakeCommand&& make_command) {
  const SystemClock clock;
  std::vector<Command> commands;
  for (int i = 0; i < rounds; ++i) commands.push_back(make_command(i));
  std::uint64_t digests = 0;
  const Instant start = clock.Now();
  for (const Command& command : commands) {
    const Applied applied = Apply(cluster, command, EntryContext{});
    digests += applied.next->full_digest().value + applied.next->public_digest().value;
    EXPECT_TRUE(applied.outcome.ok());
    cluster = applied.next;
  }
  const auto elapsed = clock.Now() - start;
  EXPECT_NE(digests, 0U);
  return std::chrono::duration<double, std::micro>(elapsed).count() / rounds;
}

TEST(Scale, CommandsCostMicrosecondsAtAnySize) {
  constexpr int kRounds = 1000;
  constexpr double kBoundMicroseconds = 200 * kSlownessOfBuild;
  std::printf("microseconds a command, digests included:\n%8s %10s %10s %10s %10s %10s\n", "groups",
              "append", "backfill", "delete", "copy owner", "set admin");
  for (const int size : {0, 1'000, 10'000, 100'000}) {
    const ClusterPtr cluster = ClusterWithGroups(size);
    const auto group_id = [&](int i) {
      return static_cast<std::uint64_t>(1 + (i * 7919L) % std::max(size, 1));
    };
    std::vector<double> costs;
    costs.push_back(MicrosecondsOf(
        cluster, kRounds, [&](int i) { return CreateShardGroup{"db", "rp", (size + i) * kHour}; }));
    costs.push_back(MicrosecondsOf(
        cluster, kRounds, [&](int i) { return CreateShardGroup{"db", "rp", -(i + 1) * kHour}; }));
    if (size > 0) {
      costs.push_back(MicrosecondsOf(cluster, kRounds, [&](int i) {
        return DeleteShardGroup{"db", "rp", ShardGroupId(group_id(i))};
      }));
      costs.push_back(MicrosecondsOf(cluster, kRounds, [&](int i) {
        return CopyShardOwner{ShardId(group_id(i)), NodeId(9)};
      }));
    } else {
      costs.resize(4, 0);
    }
    costs.push_back(MicrosecondsOf(cluster, kRounds,
                                   [](int i) { return SetAdminPrivilege{"ann", i % 2 == 0}; }));
    std::printf("%8d", size);
    for (const double cost : costs) {
      std::printf(" %10.2f", cost);
      EXPECT_LT(cost, kBoundMicroseconds);
    }
    std::printf("\n");
  }
}

TEST(Scale, LookupsCostNanosecondsAtAnySize) {
  constexpr int kSize = 100'000;
  constexpr int kRounds = 100'000;
  const ClusterPtr cluster = ClusterWithGroups(kSize);
  const SystemClock clock;
  const auto nanoseconds = [&](auto&& look_up) {
    std::size_t found = 0;
    const Instant start = clock.Now();
    for (int i = 0; i < kRounds; ++i) found += look_up(i * 7919L % kSize) ? 1U : 0U;
    const auto elapsed = clock.Now() - start;
    EXPECT_EQ(found, std::size_t{kRounds});
    return std::chrono::duration<double, std::nano>(elapsed).count() / kRounds;
  };
  const double by_time = nanoseconds([&](long i) {
    const Database* database = FindDatabase(*cluster, "db");
    const RetentionPolicy* policy = FindRetentionPolicy(*database, "rp");
    return FindGroupAt(policy->shard_groups, i * kHour) != nullptr;
  });
  const double by_shard = nanoseconds([&](long i) {
    return static_cast<bool>(FindShard(*cluster, ShardId(static_cast<std::uint64_t>(i + 1))));
  });
  const double user = nanoseconds([&](long) { return FindUser(*cluster, "ann") != nullptr; });
  std::printf("nanoseconds a look-up at %d groups: by time %.0f, by shard %.0f, user %.0f\n", kSize,
              by_time, by_shard, user);
  for (const double cost : {by_time, by_shard, user}) EXPECT_LT(cost, 20'000);
}

/// A committed command is applied by every server, and again at each start: one that costs too much
/// would be the end of all of them.
TEST(Scale, GroupsOfTooManyOwnersAreRefused) {
  ClusterPtr cluster = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  const auto apply = [&](const Command& command) {
    const Applied applied = Apply(cluster, command, EntryContext{});
    cluster = applied.next;
    return applied.outcome.error;
  };
  for (int i = 0; i < 700; ++i) {
    const std::string address = "d" + std::to_string(i);
    ASSERT_EQ(apply(CreateDataNode{address, address}), "");
  }
  ASSERT_EQ(apply(CreateDatabase{"db", RetentionPolicySpec{"many", 0, kHour, 699}}), "");
  ASSERT_EQ(apply(CreateRetentionPolicy{"db", RetentionPolicySpec{"few", 0, kHour, 3}}), "");
  EXPECT_EQ(apply(CreateShardGroup{"db", "many", 0}),
            "a shard group can't have 699 copies over 700 data nodes: too many owners; lower the "
            "policy's replication factor");
  EXPECT_EQ(apply(CreateShardGroup{"db", "few", 0}), "");
}

/// Apply(DeleteDataNode 1) to one group with these shards; the rest is owned by node 2.
ClusterPtr WithoutNodeOne(std::vector<Shard> shards) {
  ShardGroup group;
  group.id = ShardGroupId(1);
  group.end_time = kHour;
  group.shards = std::move(shards);
  RetentionPolicy policy;
  policy.name = "rp";
  policy.shard_groups = MakeShardGroups({std::move(group)});
  Database database;
  database.name = "db";
  database.retention_policies.Append(std::move(policy));
  PublicState state;
  state.databases.Append(std::move(database));
  state.data_nodes = Ref(NodeList{{{NodeId(1), "d1", "d1", {}}, {NodeId(2), "d2", "d2", {}}}});
  const auto cluster = std::make_shared<const Cluster>(std::move(state), PrivateState{});
  const SystemClock clock;
  const Instant start = clock.Now();
  const Applied applied = Apply(cluster, DeleteDataNode{NodeId(1)}, EntryContext{});
  EXPECT_LT(clock.Now() - start, std::chrono::seconds(10));
  EXPECT_EQ(applied.outcome.error, "");
  return applied.next;
}

TEST(Scale, ADataNodeWithManyShardsOfAGroupIsDeletedInTime) {
  constexpr std::uint64_t kShards = 300'000;
  const Shard owned{ShardId(kShards), ShardOwners({{NodeId(2), {}}}), {}};
  std::vector<Shard> shards;
  for (std::uint64_t id = 1; id < kShards; ++id) {
    shards.push_back({ShardId(id), ShardOwners({{NodeId(1), {}}}), {}});
  }
  shards.push_back(owned);
  const ClusterPtr after = WithoutNodeOne(std::move(shards));
  const ShardView last = FindShard(*after, ShardId(kShards - 1));
  ASSERT_TRUE(last);
  EXPECT_TRUE(last.owners->Contains(NodeId(2)));

  // Nor where their ids have gaps.
  shards.clear();
  for (std::uint64_t id = 1; id < kShards; ++id) {
    shards.push_back({ShardId(2 * id), ShardOwners({{NodeId(1), {}}, {NodeId(2), {}}}), {}});
  }
  ClusterPtr sparse = WithoutNodeOne(shards);
  const SystemClock clock;
  const Instant start = clock.Now();
  for (std::uint64_t id = 1; id <= 10; ++id) {
    sparse = Apply(sparse, DropShard{ShardId(2 * id)}, EntryContext{}).next;
  }
  EXPECT_LT(clock.Now() - start, std::chrono::seconds(10)) << "changes to one shard";
  EXPECT_FALSE(FindShard(*sparse, ShardId(2)));
  EXPECT_TRUE(FindShard(*sparse, ShardId(22)));

  // Nor where SetData brought them all under one id, without owners.
  shards.assign(kShards, {ShardId(1), {}, {}});
  shards.push_back(owned);
  const ClusterPtr same = WithoutNodeOne(std::move(shards));
  EXPECT_EQ(FindShard(*same, ShardId(1)).owners->size(), kShards);
}

/// SetData may bring any ids, and every server keeps an index of them.
TEST(Scale, ShardsWithoutNeighboursTakeLittleRoom) {
  constexpr std::uint64_t kShards = 100'000;
  const ShardOwners owners({{NodeId(1), {}}, {NodeId(2), {}}});
  const std::vector<ShardGroup> groups(kShards);
  std::vector<ShardEntry> entries;
  std::uint64_t id = 1;
  for (std::uint64_t i = 0; i < kShards; ++i) {
    entries.push_back({id += 1 + (i << 24), &owners, &groups[i]});
  }
  const std::size_t before = mallinfo2().uordblks;
  const auto table = ShardTable::FromSorted(entries);
  EXPECT_LT((mallinfo2().uordblks - before) / kShards, 400U) << "bytes each";
  EXPECT_EQ(table.size(), kShards);
  EXPECT_EQ(table.Find(id).group, &groups.back());
}

TEST(Scale, DroppingAFullDatabaseTakesItsShardsOutOfTheIndex) {
  ClusterPtr cluster = ClusterWithGroups(10'000);
  ASSERT_TRUE(FindShard(*cluster, ShardId(5)));
  cluster = Apply(cluster, DropDatabase{"db"}, EntryContext{}).next;
  EXPECT_FALSE(FindShard(*cluster, ShardId(5)));
  EXPECT_EQ(cluster->shard_index().size(), 0U);
}

}  // namespace
}  // namespace almanac::model
