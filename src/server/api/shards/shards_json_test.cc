// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/shards_json.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

/// Databases a and b, each with the policies p and q of two groups. Shard n is on node n % 2 + 1.
std::shared_ptr<const model::Cluster> EightShards() {
  model::PublicState state = model::EmptyCluster()->public_state();
  std::uint64_t id = 0;
  for (const char* database_name : {"a", "b"}) {
    model::Database database;
    database.name = database_name;
    for (const char* policy_name : {"p", "q"}) {
      std::vector<model::ShardGroup> groups(2);
      for (model::ShardGroup& group : groups) {
        group.id = ShardGroupId(++id);
        group.shards.push_back(
            {ShardId(id), std::vector<model::ShardOwner>{{NodeId(id % 2 + 1), {}}}, {}});
      }
      model::RetentionPolicy policy;
      policy.name = policy_name;
      policy.shard_groups = model::MakeShardGroups(std::move(groups));
      database.retention_policies.Append(std::move(policy));
    }
    state.databases.Append(std::move(database));
  }
  return std::make_shared<const model::Cluster>(std::move(state),
                                                model::EmptyCluster()->private_state());
}

std::string ListedIds(ShardSelection listing) {
  const std::string json = ShardsJson(EightShards(), std::move(listing)).Next();
  const std::string mark = "\"shard-group-id\":";
  std::string ids;
  for (auto at = json.find(mark); at != std::string::npos; at = json.find(mark, at + 1))
    ids += json[at + mark.size()];
  return ids.empty() ? json : ids;
}

TEST(ShardsJson, PiecesAddUpToTheWhole) {
  ShardsJson json(EightShards(), {.now = {}});
  std::string joined;
  int pieces = 0;
  for (std::string piece = json.Next(1); !piece.empty(); piece = json.Next(1), ++pieces)
    joined += piece;
  EXPECT_EQ(pieces, 8);
  EXPECT_EQ(joined, ShardsJson(EightShards(), {.now = {}}).Next());
  EXPECT_TRUE(joined.ends_with("}]}]\n")) << joined;
}

TEST(ShardsJson, FiltersCombine) {
  EXPECT_EQ(ListedIds({.now = {}}), "12345678");
  EXPECT_EQ(ListedIds({.now = {}, .database = "b"}), "5678");
  EXPECT_EQ(ListedIds({.now = {}, .policy = "q"}), "3478");
  EXPECT_EQ(ListedIds({.now = {}, .owner = NodeId(1)}), "2468");
  EXPECT_EQ(ListedIds({.now = {}, .database = "a", .policy = "q", .owner = NodeId(2)}), "3");
  EXPECT_EQ(ListedIds({.now = {}, .owner = NodeId(3)}), "[]\n");
}

}  // namespace
}  // namespace almanac::server
