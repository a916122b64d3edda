// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the reference's own tests of its client ask for, asked of ours, against a real server.
#include <chrono>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client_test_kit.h"
#include "testing/cluster/meta_server_process.h"
#include "wire/data_codec.h"

namespace almanac::testing {
namespace {

using std::chrono::hours;

/// The code and the text of a failure; empty for a success.
template <typename T>
std::string Failure(const Expected<T>& result) {
  return result ? "" : std::string(Name(result.error().code)) + ": " + result.error().message;
}

/// One server with a data node, new for each test.
class ClientAcceptance : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(group_.Form());
    client_ = NewClient(group_.HttpAddresses());
    ASSERT_TRUE(Ok(client_->Open()));
    const auto node = client_->CreateDataNode("d1:8086", "d1:8088");
    ASSERT_TRUE(Ok(node));
    EXPECT_EQ(node->view.id(), 2U);
  }
  [[nodiscard]] Metadata Now() const { return client_->metadata(); }
  [[nodiscard]] std::size_t LiveGroups(std::string_view policy = "autogen") const {
    std::size_t count = 0;
    const Metadata now = Now();
    now.FindRetentionPolicy("db", policy)
        .ForEachShardGroupIn(std::numeric_limits<UnixNanos>::min(),
                             std::numeric_limits<UnixNanos>::max(),
                             [&](ShardGroupView) { ++count; });
    return count;
  }

  MetaGroup group_{ALMANAC_META_PROGRAM, 1};
  std::unique_ptr<MetaClient> client_;
};

TEST_F(ClientAcceptance, M08_Databases) {
  const auto created = client_->CreateDatabase("db");
  ASSERT_TRUE(Ok(created));
  EXPECT_EQ(created->view.default_retention_policy(), "autogen");
  EXPECT_TRUE(created->view.FindRetentionPolicy("autogen"));
  const std::uint64_t index = Now().index();
  EXPECT_TRUE(Ok(client_->CreateDatabase("db")));
  EXPECT_EQ(Now().index(), index);  // No command was sent.
  EXPECT_TRUE(Ok(client_->CreateDatabase("another")));
  std::vector<std::string> names;
  const Metadata now = Now();
  now.ForEachDatabase([&](DatabaseView database) { names.emplace_back(database.name()); });
  EXPECT_EQ(names, (std::vector<std::string>{"db", "another"}));
  EXPECT_TRUE(Ok(client_->DropDatabase("db")));
  EXPECT_FALSE(Now().FindDatabase("db"));
  EXPECT_TRUE(Ok(client_->DropDatabase("nobody")));
}

TEST_F(ClientAcceptance, M08_DatabasesWithAPolicy) {
  const RetentionPolicySpec spec{"rp", hours(24), hours(2), 1};
  ASSERT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("db", spec)));
  EXPECT_EQ(Now().FindDatabase("db").default_retention_policy(), "rp");
  EXPECT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("db", spec)));
  const std::string conflict = "rejected: retention policy conflicts with an existing policy";
  RetentionPolicySpec other = spec;
  other.name = "other";
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy("db", other)), conflict);
  other = spec;
  other.duration = hours(48);
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy("db", other)), conflict);
  other = spec;
  other.replica_n = 2;
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy("db", other)), conflict);
  other = spec;
  other.shard_group_duration = hours(4);
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy("db", other)), conflict);
  other = RetentionPolicySpec{"second", hours(24), hours(2), 1};
  ASSERT_TRUE(Ok(client_->CreateRetentionPolicy("db", other, false)));
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy("db", other)), conflict);
  EXPECT_TRUE(Ok(client_->CreateDatabase("db")));
  EXPECT_EQ(Now().FindDatabase("db").retention_policy_count(), 2U);
  EXPECT_EQ(Now().FindDatabase("db").default_retention_policy(), "rp");
  EXPECT_EQ(Failure(client_->CreateDatabaseWithRetentionPolicy(
                "short", {"rp", std::chrono::minutes(1), {}, {}})),
            "rejected: retention policy duration must be at least 1h0m0s");
}

TEST_F(ClientAcceptance, M08_RetentionPolicies) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const RetentionPolicySpec spec{"rp", hours(2), hours(1), 1};
  const auto created = client_->CreateRetentionPolicy("db", spec, true);
  ASSERT_TRUE(Ok(created));
  EXPECT_EQ(created->view.duration(), hours(2));
  EXPECT_TRUE(Ok(client_->CreateRetentionPolicy("db", spec, true)));
  const std::string exists = "exists: retention policy already exists";
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("db", {"rp", hours(4), hours(1), 1}, true)),
            exists);
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("db", {"rp", hours(2), hours(1), 2}, true)),
            exists);
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("db", {"rp", hours(4), hours(2), 1}, true)),
            exists);
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("db", {"new", hours(1), hours(2), 1}, false)),
            "rejected: retention policy duration must be greater than the shard duration");
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("db", {std::string(256, 'x'), hours(2), {}, 1},
                                                   false)),
            "rejected: name too long");
  EXPECT_EQ(Failure(client_->CreateRetentionPolicy("nodb", spec, false)),
            "not_found: database not found: nodb");
  EXPECT_TRUE(Ok(client_->SetDefaultRetentionPolicy("db", "autogen")));
  EXPECT_EQ(Now().FindDatabase("db").default_retention_policy(), "autogen");
  EXPECT_TRUE(Ok(client_->DropRetentionPolicy("db", "rp")));
  EXPECT_FALSE(Now().FindRetentionPolicy("db", "rp"));
}

TEST_F(ClientAcceptance, M08_UpdateRetentionPolicy) {
  ASSERT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("db", {"rp", hours(8), hours(4), 1})));
  const auto update = [&](RetentionPolicyUpdate change) {
    return Failure(client_->UpdateRetentionPolicy("db", "rp", change, true));
  };
  const std::string incompatible =
      "rejected: retention policy duration must be greater than the shard duration";
  EXPECT_EQ(update({{}, hours(8), {}, {}}), "");
  EXPECT_EQ(Now().FindRetentionPolicy("db", "rp").shard_group_duration(), hours(4));
  EXPECT_EQ(update({{}, hours(2), {}, {}}), incompatible);
  EXPECT_EQ(update({{}, {}, hours(16), {}}), incompatible);
  EXPECT_EQ(update({{}, hours(4), hours(8), {}}), incompatible);
  EXPECT_EQ(update({{}, hours(0), hours(168), {}}), "");
  EXPECT_EQ(update({"renamed", {}, {}, 2}), "");
  EXPECT_EQ(Now().FindRetentionPolicy("db", "renamed").replica_n(), 2U);
}

TEST_F(ClientAcceptance, M08_Users) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  ASSERT_TRUE(Ok(client_->CreateUser("fred", "supersecure", false)));
  EXPECT_TRUE(Ok(client_->CreateUser("fred", "supersecure", false)));
  EXPECT_EQ(Failure(client_->CreateUser("fred", "other", false)), "exists: user already exists");
  EXPECT_EQ(Failure(client_->CreateUser("long", std::string(73, 'x'), false)),
            "invalid: bcrypt: password length exceeds 72 bytes");
  const std::string failed = "unauthorized: authentication failed";
  for (int i = 0; i < 3; ++i) {  // The first answer, and those from the cache.
    EXPECT_TRUE(Ok(client_->Authenticate("fred", "supersecure")));
    EXPECT_EQ(Failure(client_->Authenticate("fred", "wrong")), failed);
    EXPECT_EQ(Failure(client_->Authenticate("fred", "")), failed);
  }
  EXPECT_EQ(Failure(client_->Authenticate("nobody", "x")), "not_found: user not found");
  ASSERT_TRUE(Ok(client_->UpdateUser("fred", "moresupersecure")));
  EXPECT_EQ(Failure(client_->Authenticate("fred", "supersecure")), failed);
  EXPECT_TRUE(Ok(client_->Authenticate("fred", "moresupersecure")));
  EXPECT_EQ(Failure(client_->UpdateUser("nobody", "x")), "not_found: user not found");

  ASSERT_TRUE(Ok(client_->SetPrivilege("fred", "db", Privilege::kRead)));
  EXPECT_EQ(Now().FindUser("fred").PrivilegeOn("db"), Privilege::kRead);
  ASSERT_TRUE(Ok(client_->SetPrivilege("fred", "db", Privilege::kNone)));
  EXPECT_EQ(Now().FindUser("fred").PrivilegeOn("db"), Privilege::kNone);
  EXPECT_EQ(Now().FindUser("fred").privilege_count(), 1U);
  ASSERT_TRUE(Ok(client_->DropDatabase("db")));
  EXPECT_EQ(Now().FindUser("fred").privilege_count(), 0U);
  EXPECT_EQ(Now().user_count(), 1U);
  EXPECT_TRUE(Ok(client_->DropUser("fred")));
  EXPECT_EQ(Now().user_count(), 0U);
}

TEST_F(ClientAcceptance, M08_AdminUserExistsFollows) {
  EXPECT_FALSE(Now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->CreateUser("a", "p", true)));
  EXPECT_TRUE(Now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->SetAdminPrivilege("a", false)));
  EXPECT_FALSE(Now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->SetAdminPrivilege("a", true)));
  ASSERT_TRUE(Ok(client_->CreateUser("b", "p", true)));
  ASSERT_TRUE(Ok(client_->DropUser("a")));
  EXPECT_TRUE(Now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->DropUser("b")));
  EXPECT_FALSE(Now().admin_user_exists());
}

TEST_F(ClientAcceptance, M08_ContinuousQueriesAndSubscriptions) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  ASSERT_TRUE(Ok(client_->CreateContinuousQuery("db", "cq", "SELECT 1")));
  EXPECT_TRUE(Ok(client_->CreateContinuousQuery("db", "cq", "SELECT 1")));
  EXPECT_EQ(Failure(client_->CreateContinuousQuery("db", "cq", "SELECT 2")),
            "exists: continuous query already exists");
  EXPECT_EQ(Now().FindDatabase("db").FindContinuousQuery("cq").query(), "SELECT 1");
  EXPECT_TRUE(Ok(client_->DropContinuousQuery("db", "cq")));
  EXPECT_TRUE(Ok(client_->DropContinuousQuery("db", "cq")));

  const auto subscribe = [&](std::string name, std::string url) {
    return Failure(client_->CreateSubscription({std::move(name), "db", "autogen", "ALL", {url}}));
  };
  EXPECT_EQ(subscribe("s", "udp://example.com:9090"), "");
  EXPECT_EQ(subscribe("s", "udp://example.com:9090"), "exists: subscription already exists");
  EXPECT_EQ(subscribe("h", "http://example.com:9092"), "");
  EXPECT_EQ(subscribe("hs", "https://example.com:9092"), "");
  EXPECT_EQ(subscribe("x", "bad://example.com:9092").find("rejected: invalid subscription URL"),
            0U);
  EXPECT_EQ(subscribe("x", "udp://example.com").find("rejected: invalid subscription URL"), 0U);
  const Metadata now = Now();
  EXPECT_EQ(now.FindRetentionPolicy("db", "autogen").FindSubscription("s").destination(0),
            "udp://example.com:9090");
  EXPECT_EQ(Failure(client_->DropSubscription("db", "autogen", "nobody")),
            "not_found: subscription not found");
  EXPECT_EQ(Failure(client_->DropSubscription("nodb", "autogen", "s")),
            "not_found: database not found: nodb");
  EXPECT_EQ(Failure(client_->DropSubscription("db", "norp", "s")),
            "not_found: retention policy not found: norp");
  EXPECT_TRUE(Ok(client_->DropSubscription("db", "autogen", "s")));
}

TEST_F(ClientAcceptance, M08_ShardGroups) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const UnixNanos time = 1'700'000'000'000'000'000;
  const auto group = client_->CreateShardGroup("db", "autogen", time);
  ASSERT_TRUE(Ok(group));
  ASSERT_TRUE(group->view);
  EXPECT_TRUE(group->view.Covers(time));
  const std::uint64_t index = Now().index();
  EXPECT_TRUE(Ok(client_->CreateShardGroup("db", "autogen", time)));
  EXPECT_EQ(Now().index(), index);

  const std::uint64_t shard = group->view.shard(0).id();
  const Metadata now = Now();
  const ShardOwnership owner = now.ShardOwner(shard);
  ASSERT_TRUE(owner);
  EXPECT_EQ(owner.database.name(), "db");
  EXPECT_EQ(owner.policy.name(), "autogen");
  EXPECT_EQ(owner.shard.owner(0), 2U);
  EXPECT_EQ(now.ShardIds(), std::vector<std::uint64_t>{shard});

  EXPECT_EQ(now.ShardGroupsByTimeRange("db", "autogen", time, time)->size(), 1U);
  EXPECT_EQ(now.ShardGroupsByTimeRange("db", "autogen", 0, 1)->size(), 0U);
  EXPECT_EQ(Failure(now.ShardGroupsByTimeRange("db", "", time, time)),
            "not_found: retention policy not found: ");
  const auto shards = now.ShardsByTimeRange({{"db", "autogen"}, {"db", "autogen"}}, time, time);
  ASSERT_TRUE(Ok(shards));
  ASSERT_EQ(shards->size(), 1U);
  EXPECT_EQ(shards->front().id(), shard);

  // Exactly one more, and only once.
  const UnixNanos end = group->view.end_time();
  const auto made = client_->PrecreateShardGroups(time, end + 1);
  ASSERT_TRUE(Ok(made));
  EXPECT_EQ(*made, 1U);
  EXPECT_EQ(LiveGroups(), 2U);
  EXPECT_EQ(*client_->PrecreateShardGroups(time, end + 1), 0U);

  ASSERT_TRUE(Ok(client_->DeleteShardGroup("db", "autogen", group->view.id())));
  EXPECT_EQ(LiveGroups(), 1U);
  EXPECT_FALSE(Now().ShardOwner(shard));
  EXPECT_TRUE(Now().FindShard(shard));
  EXPECT_EQ(Failure(client_->CreateShardGroup("nodb", "autogen", time)),
            "not_found: database not found: nodb");
  EXPECT_EQ(Failure(client_->DeleteShardGroup("db", "autogen", 999)),
            "not_found: shard group not found");
}

TEST_F(ClientAcceptance, M08_TruncatedGroups) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const UnixNanos time = 1'700'000'000'000'000'000;
  ASSERT_TRUE(Ok(client_->CreateShardGroup("db", "autogen", time)));
  ASSERT_TRUE(Ok(client_->TruncateShardGroups(time)));
  const Metadata now = Now();
  const RetentionPolicyView policy = now.FindRetentionPolicy("db", "");
  EXPECT_TRUE(policy.ShardGroupAt(time - 1));
  EXPECT_FALSE(policy.ShardGroupAt(time));
  EXPECT_TRUE(policy.ShardGroupAt(time - 1).truncated_at().has_value());
}

TEST_F(ClientAcceptance, M08_WithoutDataNodesThereIsNoGroupAndNoError) {
  ASSERT_TRUE(Ok(client_->DeleteDataNode(2)));
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const auto group = client_->CreateShardGroup("db", "autogen", 1'700'000'000'000'000'000);
  ASSERT_TRUE(Ok(group));
  EXPECT_FALSE(group->view);
}

TEST_F(ClientAcceptance, M08_SetDataAndPrune) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const UnixNanos time = 1'700'000'000'000'000'000;
  const auto first = client_->CreateShardGroup("db", "autogen", time);
  const auto second = client_->CreateShardGroup("db", "autogen", first->view.end_time());
  ASSERT_TRUE(Ok(second));
  ASSERT_TRUE(Ok(client_->DeleteShardGroup("db", "autogen", first->view.id())));
  ASSERT_TRUE(Ok(client_->PruneShardGroups()));
  EXPECT_EQ(Now().FindRetentionPolicy("db", "").shard_group_count(), 2U);

  // Deleted two weeks and an hour ago, as far as the metadata know.
  auto state = wire::DecodeData(Now().Encode());
  ASSERT_TRUE(state);
  const std::int64_t long_ago =
      SystemClock().WallNow().unix_nanos - std::chrono::nanoseconds(hours(14 * 24 + 1)).count();
  const auto database = state->databases.OrdinalOf("db");
  model::Database changed = *state->databases.Get(*database);
  const auto policy = changed.retention_policies.OrdinalOf("autogen");
  model::RetentionPolicy autogen = *changed.retention_policies.Get(*policy);
  std::vector<model::ShardGroup> groups;
  autogen.shard_groups.ForEach(
      [&](const model::Ref<model::ShardGroup>& group) { groups.push_back(*group); });
  for (model::ShardGroup& group : groups) {
    if (group.deleted_at) group.deleted_at = long_ago;
  }
  autogen.shard_groups = model::MakeShardGroups(std::move(groups));
  changed.retention_policies.Replace(*policy, std::move(autogen));
  state->databases.Replace(*database, std::move(changed));
  ASSERT_TRUE(Ok(client_->SetData(wire::EncodeData(*state))));
  ASSERT_TRUE(Ok(client_->PruneShardGroups()));
  EXPECT_EQ(Now().FindRetentionPolicy("db", "").shard_group_count(), 1U);
  EXPECT_EQ(LiveGroups(), 1U);
  EXPECT_EQ(client_->SetData("nonsense").error().code, ClientErrorCode::kInvalid);
}

TEST_F(ClientAcceptance, M08_DataNodesAndTheirShards) {
  for (const char* target : {"/placement?rule=spread&force=true", "/min-replicas?replicas=1"}) {
    ASSERT_EQ(group_.server(0).Post(target).value_or(http::ClientResponse()).status, 200);
  }
  EXPECT_EQ(Failure(client_->DeleteDataNode(0)), "not_found: node not found");
  client_->SetOwnTcpAddress("d2:8088");
  EXPECT_EQ(client_->node_id(), 0U);
  const auto second = client_->CreateDataNode("d2:8086", "d2:8088");
  ASSERT_TRUE(Ok(second));
  EXPECT_EQ(client_->node_id(), second->view.id());
  EXPECT_EQ(Failure(client_->CreateDataNode("d2:8086", "d2:8088")), "exists: node already exists");

  ASSERT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("db", {"two", hours(48), {}, 2})));
  ASSERT_TRUE(Ok(client_->CreateRetentionPolicy("db", {"one", hours(48), {}, 1}, false)));
  const UnixNanos time = 1'700'000'000'000'000'000;
  const auto both = client_->CreateShardGroup("db", "two", time);
  const auto split = client_->CreateShardGroup("db", "one", time);
  ASSERT_TRUE(Ok(both));
  ASSERT_TRUE(Ok(split));
  EXPECT_EQ(both->view.shard_count(), 1U);
  EXPECT_EQ(both->view.shard(0).owner_count(), 2U);
  EXPECT_EQ(split->view.shard_count(), 2U);

  const std::uint64_t gone = second->view.id();
  ASSERT_TRUE(Ok(client_->DeleteDataNode(gone)));
  const Metadata now = Now();
  now.ForEachDatabase([&](DatabaseView database) {
    database.ForEachRetentionPolicy([&](RetentionPolicyView policy) {
      policy.ForEachShardGroupIn(time, time, [&](ShardGroupView group) {
        for (std::size_t i = 0; i < group.shard_count(); ++i) {
          EXPECT_EQ(group.shard(i).owner_count(), 1U);
          EXPECT_TRUE(group.shard(i).IsOwnedBy(2));
        }
      });
    });
  });
  // The last owner of every shard of a group takes the group with it.
  ASSERT_TRUE(Ok(client_->DeleteDataNode(2)));
  EXPECT_EQ(LiveGroups("two"), 0U);
}

TEST_F(ClientAcceptance, M08_TheOtherCommands) {
  const std::uint64_t before = Now().index();
  EXPECT_TRUE(Ok(client_->UpdateDataNode(2, "d1:9086", "d1:9088")));
  EXPECT_EQ(Now().DataNode(2).tcp_address(), "d1:9088");
  EXPECT_TRUE(Ok(client_->CreateNode("old:1")));
  EXPECT_TRUE(Ok(client_->DeleteNode(1, true)));
  EXPECT_TRUE(Ok(client_->UpdateNode(1, "old:1")));
  EXPECT_TRUE(Ok(client_->RemovePeer(7, "old:1")));
  const auto meta = client_->CreateMetaNode("m9:8091", "m9:8089");
  ASSERT_TRUE(Ok(meta));
  EXPECT_TRUE(Ok(client_->DeleteMetaNode(meta->view.id())));  // No member: metadata alone.
  EXPECT_FALSE(Now().MetaNodeByHttpAddress("m9:8091"));
  EXPECT_EQ(Failure(client_->DeleteMetaNode(99)), "not_found: node not found");
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const auto node = client_->CreateDataNode("d3:8086", "d3:8088");
  const auto group = client_->CreateShardGroup("db", "autogen", 0);
  ASSERT_TRUE(Ok(group));
  const std::uint64_t shard = group->view.shard(0).id();
  EXPECT_TRUE(Ok(client_->RemoveShardOwner(shard, 2)));
  EXPECT_TRUE(Ok(client_->CopyShardOwner(shard, 2)));
  EXPECT_TRUE(Now().FindShard(shard).shard.IsOwnedBy(2));
  EXPECT_TRUE(Ok(client_->DropShard(shard)));
  EXPECT_FALSE(Now().FindShard(shard));
  EXPECT_GT(Now().index(), before);
}

TEST_F(ClientAcceptance, M08_ClusterIdIsStableAndServersAnswer) {
  const std::uint64_t id = Now().cluster_id();
  EXPECT_NE(id, 0U);
  EXPECT_TRUE(Ok(client_->Ping(false)));
  EXPECT_TRUE(Ok(client_->Ping(true)));
  const auto status = client_->Status();
  ASSERT_TRUE(Ok(status));
  EXPECT_EQ(status->node_type, "meta");
  EXPECT_EQ(status->peers.size(), 1U);
  const auto cluster = client_->ShowCluster();
  ASSERT_TRUE(Ok(cluster));
  EXPECT_NE(cluster->find("\"meta\":[{"), std::string::npos);
  ASSERT_TRUE(group_.server(0).Stop());
  group_.server(0).Start();
  const auto index = client_->Barrier(std::chrono::seconds(20));
  ASSERT_TRUE(Ok(index));
  EXPECT_EQ(Now().cluster_id(), id);
  EXPECT_EQ(client_->freshness().resets, 0U);
}

TEST(ClientAcceptanceLease, ASecondOwnerIsRefusedUntilItExpires) {
  MetaSettings settings = MetaGroup::QuickElections();
  settings["lease-duration"] = "\"1s\"";
  MetaGroup group(ALMANAC_META_PROGRAM, 1, settings);
  ASSERT_TRUE(group.Form());
  const auto first = NewClient(group.HttpAddresses());
  const auto second = NewClient(group.HttpAddresses());
  for (MetaClient* client : {first.get(), second.get()}) {
    ASSERT_TRUE(Ok(client->Open()));
    const std::string host = client == first.get() ? "d1" : "d2";
    ASSERT_TRUE(Ok(client->CreateDataNode(host + ":8086", host + ":8088")));
    client->SetOwnTcpAddress(host + ":8088");
  }
  const auto taken = first->AcquireLease("continuous_querier");
  ASSERT_TRUE(Ok(taken));
  EXPECT_TRUE(taken->granted);
  EXPECT_EQ(taken->owner, first->node_id());
  const auto refused = second->AcquireLease("continuous_querier");
  ASSERT_TRUE(Ok(refused));
  EXPECT_FALSE(refused->granted);
  EXPECT_EQ(refused->owner, first->node_id());
  Lease last;
  EXPECT_TRUE(Eventually([&] {
    const auto asked = second->AcquireLease("continuous_querier");
    if (asked) last = *asked;
    return asked && asked->granted;
  }));
  EXPECT_GT(last.fencing_token, taken->fencing_token);
  EXPECT_EQ(Failure(first->AcquireLease("")), "invalid: meta service: lease name required");
}

/// Three servers of which clients know a follower only.
TEST(ClientAcceptanceGroup, M11_AFollowerIsEnough) {
  MetaGroup group(ALMANAC_META_PROGRAM, 3);
  ASSERT_TRUE(group.Form());
  const auto leader = group.Leader();
  ASSERT_TRUE(leader);
  const std::size_t follower = (*leader + 1) % 3;
  const auto client = NewClient({group.server(follower).http()});
  ASSERT_TRUE(Ok(client->Open()));
  EXPECT_TRUE(Ok(client->CreateDatabase("db")));
  EXPECT_EQ(client->meta_servers().size(), 3U);
  EXPECT_TRUE(Ok(client->Ping(true)));
  group.server(follower).Kill();
  EXPECT_TRUE(Ok(client->CreateDatabase("other")));
  EXPECT_FALSE(client->Ping(true));
  EXPECT_TRUE(Ok(client->Ping(false)));
}

TEST(ClientAcceptanceGroup, M20_MetaNodesGoAndCome) {
  constexpr std::chrono::seconds kPatience{40};
  MetaGroup group(ALMANAC_META_PROGRAM, 3);
  ASSERT_TRUE(group.Form());
  const auto client = NewClient(group.HttpAddresses());
  ASSERT_TRUE(Ok(client->Open()));
  const auto leader = group.Leader();
  ASSERT_TRUE(leader);
  const std::string gone = group.server((*leader + 1) % 3).http();
  const Metadata before = client->metadata();
  const std::uint64_t id = before.MetaNodeByHttpAddress(gone).id();
  EXPECT_TRUE(Ok(client->DeleteMetaNode(id, kPatience)));
  EXPECT_EQ(client->metadata().meta_node_count(), 2U);
  EXPECT_EQ(client->Status()->peers.size(), 2U);
  EXPECT_EQ(client->RemoveMetaNode(gone, false, kPatience).error().code,
            ClientErrorCode::kNotFound);
  MetaServerProcess& fresh = group.Add();
  fresh.Start();
  ASSERT_TRUE(Eventually([&] {
    const auto status = fresh.Get("/status");
    return status && status->status == 200;
  }));
  const auto joined = client->JoinMetaNode(fresh.http(), kPatience);
  ASSERT_TRUE(Ok(joined));
  EXPECT_EQ(joined->view.http_address(), fresh.http());
  EXPECT_EQ(client->metadata().meta_node_count(), 3U);
  EXPECT_TRUE(Ok(client->CreateDatabase("db")));
}

}  // namespace
}  // namespace almanac::testing
