// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// M-08: every command as a typed call of the client library, and what it changes.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/client_test_kit.h"
#include "testing/cluster/meta_server_process.h"

namespace almanac::testing {
namespace {

using std::chrono::hours;

constexpr UnixNanos kNanosPerHour = 3'600'000'000'000;
constexpr UnixNanos kNoon = 500'000 * kNanosPerHour;

class ClientCommands : public ::testing::Test {
 protected:
  void SetUp() override {
    group_ = std::make_unique<MetaGroup>(ALMANAC_META_PROGRAM, 1);
    ASSERT_TRUE(group_->Form());
    client_ = NewClient(group_->HttpAddresses());
    ASSERT_TRUE(Ok(client_->Open()));
  }
  /// The text of a refusal; empty for a success.
  template <typename T>
  static std::string TextOf(const Expected<T>& result) {
    return result ? "" : result.error().message;
  }
  Metadata now() const { return client_->metadata(); }

  std::unique_ptr<MetaGroup> group_;
  std::unique_ptr<MetaClient> client_;
};

TEST_F(ClientCommands, M08Databases) {  // Types 3 and 4.
  ASSERT_TRUE(Ok(client_->CreateDatabase("a")));
  ASSERT_TRUE(Ok(client_->CreateDatabase("a")));
  EXPECT_EQ("autogen", now().FindDatabase("a").default_retention_policy());
  RetentionPolicySpec spec;
  spec.name = "week";
  spec.duration = hours(168);
  ASSERT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("b", spec)));
  ASSERT_TRUE(Ok(client_->CreateDatabaseWithRetentionPolicy("b", spec)));
  EXPECT_EQ("week", now().FindDatabase("b").default_retention_policy());
  EXPECT_EQ(hours(168), now().FindRetentionPolicy("b", "").duration());
  spec.duration = hours(24);
  EXPECT_EQ("retention policy conflicts with an existing policy",
            TextOf(client_->CreateDatabaseWithRetentionPolicy("b", spec)));
  std::vector<std::string> names;
  now().ForEachDatabase([&](DatabaseView database) { names.emplace_back(database.name()); });
  EXPECT_EQ((std::vector<std::string>{"a", "b"}), names);
  ASSERT_TRUE(Ok(client_->DropDatabase("a")));
  ASSERT_TRUE(Ok(client_->DropDatabase("a")));
  EXPECT_EQ(1U, now().database_count());
}

TEST_F(ClientCommands, M08RetentionPolicies) {  // Types 5 to 8; 7 is SetDefaultRetentionPolicy.
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  RetentionPolicySpec spec;
  spec.name = "day";
  spec.duration = hours(24);
  ASSERT_TRUE(Ok(client_->CreateRetentionPolicy("db", spec, false)));
  EXPECT_EQ("autogen", now().FindDatabase("db").default_retention_policy());
  spec.duration = hours(48);
  EXPECT_EQ("retention policy already exists",
            TextOf(client_->CreateRetentionPolicy("db", spec, false)));
  ASSERT_TRUE(Ok(client_->SetDefaultRetentionPolicy("db", "day")));
  EXPECT_EQ("day", now().FindDatabase("db").default_retention_policy());
  RetentionPolicyUpdate update;
  update.name = "days";
  update.duration = hours(72);
  ASSERT_TRUE(Ok(client_->UpdateRetentionPolicy("db", "day", update, true)));
  EXPECT_EQ(hours(72), now().FindRetentionPolicy("db", "days").duration());
  ASSERT_TRUE(Ok(client_->DropRetentionPolicy("db", "autogen")));
  EXPECT_FALSE(now().FindRetentionPolicy("db", "autogen"));
  spec.name = "minute";
  spec.duration = std::chrono::minutes(1);
  EXPECT_EQ("retention policy duration must be at least 1h0m0s",
            TextOf(client_->CreateRetentionPolicy("db", spec, false)));
}

TEST_F(ClientCommands, M08DataNodes) {  // Types 25, 28, 29, and the old 1, 2 and 26... below.
  const auto first = client_->CreateDataNode("d1:8086", "d1:8088");
  ASSERT_TRUE(Ok(first));
  ASSERT_TRUE(Ok(client_->CreateDataNode("d2:8086", "d2:8088")));
  EXPECT_EQ(2U, now().data_node_count());
  EXPECT_EQ(ClientErrorCode::kExists, client_->CreateDataNode("d1:8086", "d1:8088").error().code);
  ASSERT_TRUE(Ok(client_->UpdateDataNode(first->view.id(), "e1:8086", "e1:8088")));
  EXPECT_TRUE(now().DataNodeByTcpAddress("e1:8088"));
  client_->SetOwnTcpAddress("e1:8088");
  EXPECT_EQ(first->view.id(), client_->node_id());
  EXPECT_EQ("node not found", TextOf(client_->DeleteDataNode(0)));
  ASSERT_TRUE(Ok(client_->DeleteDataNode(first->view.id())));
  EXPECT_EQ(1U, now().data_node_count());
  EXPECT_EQ(0U, client_->node_id());
}

TEST_F(ClientCommands, M08MetaNodes) {  // Types 24, 26 and 27: records, not members.
  const auto added = client_->CreateMetaNode("m9:8091", "m9:8089");
  ASSERT_TRUE(Ok(added));
  EXPECT_TRUE(now().MetaNodeByHttpAddress("m9:8091"));
  EXPECT_EQ(2U, now().meta_node_count());
  ASSERT_TRUE(Ok(client_->DeleteMetaNode(added->view.id())));
  EXPECT_EQ(1U, now().meta_node_count());
  EXPECT_EQ("node not found", TextOf(client_->DeleteMetaNode(added->view.id())));
  const auto before = client_->Barrier();  // A refusal counts, too, and is not waited for.
  ASSERT_TRUE(Ok(before));
  // SetMetaNode replaces a sole record; ours stays what it is.
  const NodeView self = now().meta_node(0);
  ASSERT_TRUE(
      Ok(client_->SetMetaNode(std::string(self.http_address()), std::string(self.tcp_address()))));
  EXPECT_EQ(*before + 1, now().index());
  EXPECT_EQ(1U, now().meta_node_count());
}

TEST_F(ClientCommands, M08LegacyNodes) {  // Types 1, 2, 23 and the old node update.
  const std::uint64_t before = now().index();
  (void)client_->CreateNode("old");
  EXPECT_EQ(before + 1, now().index());
  (void)client_->UpdateNode(1, "older");
  EXPECT_EQ(before + 2, now().index());
  (void)client_->DeleteNode(12345, false);
  EXPECT_EQ(before + 3, now().index());
  (void)client_->RemovePeer(std::nullopt, "peer:8088");
  EXPECT_EQ(before + 4, now().index());
}

TEST_F(ClientCommands, M08ShardGroups) {  // Types 9, 10 and 30 to 34.
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  const auto none = client_->CreateShardGroup("db", "autogen", kNoon);
  ASSERT_TRUE(Ok(none));
  EXPECT_FALSE(none->view);  // Nobody to hold it.
  const auto first = client_->CreateDataNode("d1:8086", "d1:8088");
  const auto second = client_->CreateDataNode("d2:8086", "d2:8088");
  ASSERT_TRUE(first && second);
  const auto group = client_->CreateShardGroup("db", "autogen", kNoon);
  ASSERT_TRUE(Ok(group));
  ASSERT_TRUE(group->view);
  EXPECT_TRUE(group->view.Covers(kNoon));
  const std::uint64_t index = now().index();
  ASSERT_TRUE(Ok(client_->CreateShardGroup("db", "autogen", kNoon + 1)));
  EXPECT_EQ(index, now().index());  // There already: no command.

  const UnixNanos end = group->view.end_time();
  // In every policy of every database that has groups.
  ASSERT_TRUE(Ok(client_->CreateDatabase("beside")));
  ASSERT_TRUE(Ok(client_->CreateShardGroup("beside", "autogen", kNoon)));
  const auto made = client_->PrecreateShardGroups(end - 1, end + 1);
  ASSERT_TRUE(Ok(made));
  EXPECT_EQ(2U, *made);
  EXPECT_EQ(0U, *client_->PrecreateShardGroups(end - 1, end + 1));

  const ShardView shard = group->view.shard(0);
  const std::uint64_t owner = shard.owner(0);
  const std::uint64_t other = owner == first->view.id() ? second->view.id() : first->view.id();
  ASSERT_TRUE(Ok(client_->CopyShardOwner(shard.id(), other)));
  EXPECT_EQ(2U, now().ShardOwner(shard.id()).shard.owner_count());
  ASSERT_TRUE(Ok(client_->RemoveShardOwner(shard.id(), owner)));
  EXPECT_TRUE(now().ShardOwner(shard.id()).shard.IsOwnedBy(other));
  EXPECT_FALSE(now().ShardOwner(shard.id()).shard.IsOwnedBy(owner));

  ASSERT_TRUE(Ok(client_->TruncateShardGroups(kNoon)));
  EXPECT_FALSE(now().FindRetentionPolicy("db", "").ShardGroupAt(kNoon));
  EXPECT_TRUE(now().FindRetentionPolicy("db", "").ShardGroupAt(kNoon - 1));
  ASSERT_TRUE(Ok(client_->DropShard(shard.id())));
  EXPECT_FALSE(now().ShardOwner(shard.id()));
  const auto later = client_->CreateShardGroup("db", "autogen", kNoon + 1);
  ASSERT_TRUE(Ok(later));
  ASSERT_TRUE(later->view);
  ASSERT_TRUE(Ok(client_->DeleteShardGroup("db", "autogen", later->view.id())));
  EXPECT_FALSE(now().FindRetentionPolicy("db", "").ShardGroupAt(kNoon + 1));
  ASSERT_TRUE(Ok(client_->PruneShardGroups()));
}

TEST_F(ClientCommands, M08QueriesAndSubscriptions) {  // Types 11, 12, 21 and 22.
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  ASSERT_TRUE(Ok(client_->CreateContinuousQuery("db", "cq", "SELECT 1")));
  ASSERT_TRUE(Ok(client_->CreateContinuousQuery("db", "cq", "SELECT 1")));
  EXPECT_EQ("continuous query already exists",
            TextOf(client_->CreateContinuousQuery("db", "cq", "SELECT 2")));
  EXPECT_EQ("SELECT 1", now().FindDatabase("db").FindContinuousQuery("cq").query());
  ASSERT_TRUE(Ok(client_->DropContinuousQuery("db", "cq")));
  ASSERT_TRUE(Ok(client_->DropContinuousQuery("db", "cq")));
  SubscriptionSpec spec{"sub", "db", "autogen", "ALL", {"udp://h:9000"}};
  ASSERT_TRUE(Ok(client_->CreateSubscription(spec)));
  EXPECT_EQ("subscription already exists", TextOf(client_->CreateSubscription(spec)));
  EXPECT_EQ("udp://h:9000",
            now().FindRetentionPolicy("db", "").FindSubscription("sub").destination(0));
  ASSERT_TRUE(Ok(client_->DropSubscription("db", "autogen", "sub")));
  EXPECT_EQ("subscription not found", TextOf(client_->DropSubscription("db", "autogen", "sub")));
  spec.destinations = {"ftp://h:1"};
  EXPECT_TRUE(TextOf(client_->CreateSubscription(spec)).starts_with("invalid subscription URL"));
}

TEST_F(ClientCommands, M08Users) {  // Types 13 to 16 and 18.
  ASSERT_TRUE(Ok(client_->CreateDatabase("db")));
  EXPECT_FALSE(now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->CreateUser("ada", "secret", true)));
  ASSERT_TRUE(Ok(client_->CreateUser("ada", "secret", true)));
  EXPECT_EQ("user already exists", TextOf(client_->CreateUser("ada", "other", true)));
  EXPECT_TRUE(now().admin_user_exists());
  ASSERT_TRUE(Ok(client_->CreateUser("bob", "secret", false)));
  ASSERT_TRUE(Ok(client_->SetPrivilege("bob", "db", Privilege::kRead)));
  EXPECT_TRUE(now().FindUser("bob").May(Privilege::kRead, "db"));
  EXPECT_FALSE(now().FindUser("bob").May(Privilege::kWrite, "db"));
  ASSERT_TRUE(Ok(client_->SetAdminPrivilege("bob", true)));
  EXPECT_TRUE(now().FindUser("bob").is_admin());
  ASSERT_TRUE(Ok(client_->SetAdminPrivilege("bob", false)));
  ASSERT_TRUE(Ok(client_->DropDatabase("db")));
  EXPECT_EQ(0U, now().FindUser("bob").privilege_count());
  ASSERT_TRUE(Ok(client_->UpdateUser("bob", "better")));
  EXPECT_TRUE(Ok(client_->Authenticate("bob", "better")));
  ASSERT_TRUE(Ok(client_->DropUser("bob")));
  EXPECT_EQ(1U, now().user_count());
  EXPECT_EQ("user not found", TextOf(client_->DropUser("bob")));
}

TEST_F(ClientCommands, M08SetData) {  // Type 17.
  ASSERT_TRUE(Ok(client_->CreateDatabase("old")));
  const std::string saved = now().Encode();
  ASSERT_TRUE(Ok(client_->CreateDatabase("new")));
  ASSERT_TRUE(Ok(client_->SetData(saved)));
  EXPECT_TRUE(now().FindDatabase("old"));
  EXPECT_FALSE(now().FindDatabase("new"));
  EXPECT_EQ(ClientErrorCode::kInvalid, client_->SetData("no message").error().code);
}

}  // namespace
}  // namespace almanac::testing
