// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/metadata_changes.h"

#include <gtest/gtest.h>

#include "model/jobs/barrier_database.h"

namespace almanac::ctl {
namespace {

using model::PublicState;

std::vector<std::string> Lines(const PublicState& before, const PublicState& after) {
  std::vector<std::string> out;
  for (const MetadataChange& change : ChangesBetween(before, after)) {
    out.push_back(change.kind + " " + change.name + " " + change.what +
                  (change.detail.empty() ? "" : ": ") + change.detail);
  }
  return out;
}
using Expected = std::vector<std::string>;

model::RetentionPolicy Policy(std::uint32_t replicas) {
  model::RetentionPolicy policy;
  policy.name = "autogen";
  policy.shard_group_duration = Duration(std::chrono::hours(168)).count();
  policy.replica_n = replicas;
  return policy;
}

PublicState With(model::RetentionPolicy policy) {
  model::Database database;
  database.name = "db";
  database.default_retention_policy = "autogen";
  database.retention_policies =
      model::NamedList<model::RetentionPolicy>::FromVector({std::move(policy)});
  PublicState state;
  state.databases = model::NamedList<model::Database>::FromVector({std::move(database)});
  return state;
}

TEST(MetadataChanges, OfNothingAreNone) {
  EXPECT_EQ(Lines(PublicState(), PublicState()), Expected());
  EXPECT_EQ(Lines(With(Policy(1)), With(Policy(1))), Expected());
}

TEST(MetadataChanges, NodesComeMoveAndGo) {
  PublicState before;
  before.data_nodes = model::Ref<model::NodeList>(
      {{{NodeId(4), "d1:8086", "d1:8088", {}}, {NodeId(5), "d2:8086", "d2:8088", {}}}});
  PublicState after;
  after.data_nodes = model::Ref<model::NodeList>(
      {{{NodeId(5), "d2:8086", "d9:8088", {}}, {NodeId(6), "d3:8086", "d3:8088", {}}}});
  EXPECT_EQ(Lines(before, after),
            (Expected{"data node 4 dropped", "data node 5 changed: tcp d2:8088 -> d9:8088",
                      "data node 6 added: http d3:8086, tcp d3:8088"}));
}

TEST(MetadataChanges, ADatabaseComesWithWhatIsInIt) {
  EXPECT_EQ(Lines(PublicState(), With(Policy(1))),
            (Expected{"database db added",
                      "policy db.autogen added: duration infinite, shard "
                      "groups of 168h0m0s, replicas 1"}));
  EXPECT_EQ(Lines(With(Policy(1)), PublicState()), Expected{"database db dropped"});
  EXPECT_EQ(Lines(With(Policy(1)), With(Policy(2))),
            Expected{"policy db.autogen changed: replicas 1 -> 2"});
}

TEST(MetadataChanges, OfShardGroupsNameOwnersAndCuts) {
  model::ShardGroup group;
  group.id = ShardGroupId(3);
  group.end_time = Duration(std::chrono::hours(24)).count();
  group.shards = {
      {ShardId(7), std::vector<model::ShardOwner>{{NodeId(4), {}}, {NodeId(5), {}}}, {}}};
  model::RetentionPolicy policy = Policy(2);
  policy.shard_groups = model::ShardGroups::FromVector({model::Ref<model::ShardGroup>(group)});
  const PublicState whole = With(policy);
  EXPECT_EQ(Lines(With(Policy(2)), whole),
            Expected{"shard group db.autogen#3 added: 1970-01-01T00:00:00Z to "
                     "1970-01-02T00:00:00Z, shard 7 on [4 5]"});
  group.truncated_at = 1'000'000'000;
  group.shards[0].owners = std::vector<model::ShardOwner>{{NodeId(4), {}}};
  policy.shard_groups = model::ShardGroups::FromVector({model::Ref<model::ShardGroup>(group)});
  EXPECT_EQ(Lines(whole, With(policy)),
            Expected{"shard group db.autogen#3 changed: truncated at 1970-01-01T00:00:01Z, "
                     "shard 7 on [4 5] -> [4]"});
}

TEST(MetadataChanges, HideBarrierDatabasesButNotTheirLookalikes) {
  const auto with = [](const std::string& name) {
    model::Database database;
    database.name = name;
    PublicState state;
    state.databases = model::NamedList<model::Database>::FromVector({std::move(database)});
    return state;
  };
  EXPECT_EQ(Lines(with(model::BarrierDatabaseName(1)), with(model::BarrierDatabaseName(2))),
            Expected());
  EXPECT_EQ(Lines(PublicState(), with("_almanac_barrier_1")),
            Expected{"database _almanac_barrier_1 added"});
}

TEST(MetadataChanges, ShowNeitherHashesNorCredentials) {
  PublicState before;
  model::User ann;
  ann.name = "ann";
  ann.hash = "$2a$10$old";
  before.users = model::Users::FromVector({ann});
  PublicState after;
  ann.hash = "$2a$10$new";
  ann.admin = true;
  ann.grants.Set({"db", 1, {}});
  after.users = model::Users::FromVector({ann});
  EXPECT_EQ(Lines(before, after),
            Expected{"user ann changed: is now an admin, password changed, on db nothing -> READ"});
  model::RetentionPolicy policy = Policy(1);
  policy.subscriptions = model::NamedList<model::Subscription>::FromVector(
      {{"s",
        "ANY",
        {"http://joe:p@ss@host:9092/x", "http://joe:p@ss@host:9092/x@y", "udp://h:1"},
        {}}});
  EXPECT_EQ(
      Lines(With(Policy(1)), With(policy)),
      Expected{
          "subscription db.autogen.s added: ANY [http://...@host:9092/x http://... udp://h:1]"});
}

}  // namespace
}  // namespace almanac::ctl
