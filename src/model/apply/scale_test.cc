// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a command costs where there are many shard groups, compared with its cost where there are
// few. Only a change of order (a copy or a scan of everything) can fail.
//
// Layer: model (test).
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <malloc.h>

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "model/cluster.h"
#include "model/index/shard_table.h"
#include "model/lookups.h"
#include "testing/processor_time.h"

namespace almanac::model {
namespace {

using ClusterPtr = std::shared_ptr<const Cluster>;

/// How much a cost may grow, through caches and deeper trees, in a state 100 times as large.
constexpr double kGrowthMax = 20;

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
  std::vector<Command> commands;
  for (int i = 0; i < rounds; ++i) commands.push_back(make_command(i));
  std::uint64_t digests = 0;
  const double cost = ProcessorMicroseconds([&] {
    for (const Command& command : commands) {
      const Applied applied = Apply(cluster, command, EntryContext{});
      digests += applied.next->full_digest().value + applied.next->public_digest().value;
      EXPECT_TRUE(applied.outcome.ok());
      cluster = applied.next;
    }
  });
  EXPECT_NE(digests, 0U);
  return cost / rounds;
}

TEST(Scale, CommandsCostMicrosecondsAtAnySize) {
  constexpr int kRounds = 1000;
  double cost_of_few = 0;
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
    if (size <= 1'000) cost_of_few = *std::max_element(costs.begin(), costs.end());
    std::printf("%8d", size);
    for (const double cost : costs) {
      std::printf(" %10.2f", cost);
      EXPECT_LT(cost, kGrowthMax * cost_of_few);
    }
    std::printf("\n");
  }
}

/// Mean nanoseconds of the slowest kind of look-up.
double NanosecondsOfALookUp(int size) {
  constexpr int kRounds = 100'000;
  const ClusterPtr cluster = ClusterWithGroups(size);
  const auto nanoseconds = [&](auto&& look_up) {
    std::size_t found = 0;
    const double cost = ProcessorMicroseconds([&] {
      for (int i = 0; i < kRounds; ++i) found += look_up(i * 7919L % size) ? 1U : 0U;
    });
    EXPECT_EQ(found, std::size_t{kRounds});
    return 1000 * cost / kRounds;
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
  std::printf("nanoseconds a look-up at %d groups: by time %.0f, by shard %.0f, user %.0f\n", size,
              by_time, by_shard, user);
  return std::max({by_time, by_shard, user});
}

/// Cache misses dominate a look-up, so the sizes are further apart and the bound is wider.
TEST(Scale, LookupsCostNanosecondsAtAnySize) {
  EXPECT_LT(NanosecondsOfALookUp(100'000), 100 * NanosecondsOfALookUp(100));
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
/// Appends the microseconds that it took to `costs`.
ClusterPtr WithoutNodeOne(std::vector<Shard> shards, std::vector<double>& costs) {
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
  auto cluster = std::make_shared<const Cluster>(std::move(state), PrivateState{});
  costs.push_back(ProcessorMicroseconds([&] {
    const Applied applied = Apply(cluster, DeleteDataNode{NodeId(1)}, EntryContext{});
    EXPECT_EQ(applied.outcome.error, "");
    cluster = applied.next;
  }));
  return cluster;
}

/// The microseconds of four steps on a group with that many shards.
std::vector<double> CostsInOneGroup(std::uint64_t count) {
  std::vector<double> costs;
  const Shard owned{ShardId(count), ShardOwners({{NodeId(2), {}}}), {}};
  std::vector<Shard> shards;
  for (std::uint64_t id = 1; id < count; ++id) {
    shards.push_back({ShardId(id), ShardOwners({{NodeId(1), {}}}), {}});
  }
  shards.push_back(owned);
  const ClusterPtr after = WithoutNodeOne(std::move(shards), costs);
  const ShardView last = FindShard(*after, ShardId(count - 1));
  EXPECT_TRUE(last && last.owners->Contains(NodeId(2)));

  // Nor where their ids have gaps.
  shards.clear();
  for (std::uint64_t id = 1; id < count; ++id) {
    shards.push_back({ShardId(2 * id), ShardOwners({{NodeId(1), {}}, {NodeId(2), {}}}), {}});
  }
  ClusterPtr sparse = WithoutNodeOne(shards, costs);
  costs.push_back(ProcessorMicroseconds([&] {
    for (std::uint64_t id = 1; id <= 10; ++id) {
      sparse = Apply(sparse, DropShard{ShardId(2 * id)}, EntryContext{}).next;
    }
  }));
  EXPECT_FALSE(FindShard(*sparse, ShardId(2)));
  EXPECT_TRUE(FindShard(*sparse, ShardId(22)));

  // Nor where SetData brought them all under one id, without owners.
  shards.assign(count, {ShardId(1), {}, {}});
  shards.push_back(owned);
  const ClusterPtr same = WithoutNodeOne(std::move(shards), costs);
  EXPECT_EQ(FindShard(*same, ShardId(1)).owners->size(), count);
  return costs;
}

TEST(Scale, ADataNodeWithManyShardsOfAGroupIsDeletedInLinearTime) {
  const std::vector<double> few = CostsInOneGroup(3'000);
  const std::vector<double> many = CostsInOneGroup(300'000);
  for (std::size_t step = 0; step < few.size(); ++step) {
    std::printf("step %zu: %.0f us with few shards, %.0f us with many\n", step, few[step],
                many[step]);
    EXPECT_LT(many[step] / 100, kGrowthMax * few[step]) << "step " << step;
  }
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
