// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Each call that changes something: which command it sends, and how it goes on where nobody
// answers.
//
// Layer: client.
#include <array>
#include <limits>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"
#include "wire/command_codec.h"

namespace almanac::client {
namespace {

using std::chrono::seconds;

class CommandCalls : public OpenClientTest {
 protected:
  /// The types of all commands from here on.
  std::vector<std::int32_t>& Watch() {
    service_.SetHook([this](const std::string& server, const http::ClientRequest& request) {
      if (IsExecute(request) && server == FakeService::AddressOf(1)) {
        types_.push_back(wire::DecodeCommandType(request.body, wire::Source::kClient).value_or(-1));
      }
      return Fault::kNone;
    });
    return types_;
  }

 private:
  std::vector<std::int32_t> types_;
};

TEST_F(CommandCalls, M08_NodesPeersAndAllMetadata) {
  ASSERT_TRUE(client_->DropDatabase("a"));  // Now it knows who leads, and asks nobody else.
  const std::string saved = client_->metadata().Encode();
  const std::vector<std::int32_t>& types = Watch();
  (void)client_->CreateNode("n:1");
  (void)client_->DeleteNode(1, false);
  (void)client_->UpdateNode(1, "n:2");
  (void)client_->RemovePeer(std::nullopt, "n:1");
  (void)client_->CreateMetaNode("m9:1", "m9:2");
  (void)client_->SetMetaNode("m9:1", "m9:2");
  (void)client_->DeleteMetaNode(99);
  const auto node = client_->CreateDataNode("d:1", "d:2");
  ASSERT_TRUE(node);
  (void)client_->UpdateDataNode(node->view.id(), "d:3", "d:4");
  (void)client_->DeleteDataNode(node->view.id());
  (void)client_->SetData(saved);
  EXPECT_EQ(types, (std::vector<std::int32_t>{1, 2, 19, 23, 24, 29, 27, 25, 26, 28, 17}));
}

TEST_F(CommandCalls, M08_DatabasesPoliciesAndShards) {
  ASSERT_TRUE(client_->DropDatabase("a"));
  const auto node = client_->CreateDataNode("d:1", "d:2");
  ASSERT_TRUE(node);
  const std::vector<std::int32_t>& types = Watch();
  RetentionPolicySpec day;
  day.name = "day";
  (void)client_->CreateDatabase("db");
  (void)client_->CreateRetentionPolicy("db", day, false);
  (void)client_->SetDefaultRetentionPolicy("db", "day");
  (void)client_->UpdateRetentionPolicy("db", "day", {}, false);
  (void)client_->DropRetentionPolicy("db", "autogen");
  const auto group = client_->CreateShardGroup("db", "day", 0);
  ASSERT_TRUE(group && group->view);
  const std::uint64_t shard = group->view.shard(0).id();
  (void)client_->CopyShardOwner(shard, node->view.id());
  (void)client_->RemoveShardOwner(shard, node->view.id());
  (void)client_->TruncateShardGroups(1);
  (void)client_->PruneShardGroups();
  (void)client_->DropShard(shard);
  (void)client_->DeleteShardGroup("db", "day", group->view.id());
  (void)client_->DropDatabase("db");
  EXPECT_EQ(types, (std::vector<std::int32_t>{3, 5, 7, 8, 6, 9, 33, 34, 31, 32, 30, 10, 4}));
}

TEST_F(CommandCalls, M08_QueriesSubscriptionsAndUsers) {
  ASSERT_TRUE(client_->DropDatabase("a"));
  ASSERT_TRUE(client_->CreateDatabase("db"));
  const std::vector<std::int32_t>& types = Watch();
  (void)client_->CreateContinuousQuery("db", "cq", "SELECT 1");
  (void)client_->DropContinuousQuery("db", "cq");
  (void)client_->CreateSubscription({"s", "db", "autogen", "ALL", {"udp://h:1"}});
  (void)client_->DropSubscription("db", "autogen", "s");
  // On a busy machine, hashing a password can use up the default timeout.
  (void)client_->CreateUser("u", "p", false, kTestTimeout);
  (void)client_->SetPrivilege("u", "db", Privilege::kRead);
  (void)client_->SetAdminPrivilege("u", true);
  (void)client_->UpdateUser("u", "q", kTestTimeout);
  (void)client_->DropUser("u");
  EXPECT_EQ(types, (std::vector<std::int32_t>{11, 12, 21, 22, 13, 16, 18, 15, 14}));
}

TEST_F(CommandCalls, AShardGroupWithoutAPolicyIsInTheDefaultOne) {
  ASSERT_TRUE(client_->CreateDataNode("d:1", "d:2") && client_->CreateDatabase("db"));
  RetentionPolicySpec day;
  day.name = "day";
  ASSERT_TRUE(client_->CreateRetentionPolicy("db", day, true));
  const std::vector<std::int32_t>& types = Watch();
  const auto made = client_->CreateShardGroup("db", "", 0);
  ASSERT_TRUE(made && made->view);
  for (const char* policy : {"", "day"}) {
    const auto again = client_->CreateShardGroup("db", policy, 0);
    ASSERT_TRUE(again && again->view);
    EXPECT_EQ(again->view.id(), made->view.id());
  }
  EXPECT_EQ(types.size(), 1U);
  EXPECT_FALSE(client_->CreateShardGroup("absent", "", 0));
}

/// Each call would make one more that covers nothing.
TEST_F(CommandCalls, MakeNoShardGroupForATimeThatNoPointHas) {
  ASSERT_TRUE(client_->CreateDatabase("db"));
  const std::vector<std::int32_t>& types = Watch();
  const auto made =
      client_->CreateShardGroup("db", "autogen", std::numeric_limits<std::int64_t>::max());
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().code, ClientErrorCode::kInvalid);
  EXPECT_TRUE(types.empty());
}

/// Every server in each round, and the pause after a round twice as long as the one before.
TEST_F(CommandCalls, M04_TriesAllInTurnWithGrowingPausesAndCloseEndsAPause) {
  service_.SetAllDown();
  std::array<int, 3> each{};
  service_.SetHook([&](const std::string& server, const http::ClientRequest& request) {
    if (IsExecute(request)) ++each.at(static_cast<std::size_t>(server.at(1) - '1'));
    return Fault::kRefuse;
  });
  const int before = service_.requests("/execute");
  EXPECT_FALSE(client_->DropDatabase("a", seconds(2)));
  const int asked = service_.requests("/execute") - before;
  EXPECT_LE(asked, 33);  // The first pause takes 10 ms at least.
  EXPECT_GE(each[0], 2);
  EXPECT_LE(*std::ranges::max_element(each) - *std::ranges::min_element(each), 1);
  const int again = service_.requests("/execute");
  std::thread closes([&] {  // The seventh pause takes half a second at least.
    EXPECT_TRUE(Eventually([&] { return service_.requests("/execute") >= again + 21; }));
    client_->Close();
  });
  const auto dropped = client_->DropDatabase("a", seconds(60));
  closes.join();
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kClosed) << dropped.error().message;
  EXPECT_LT(service_.requests("/execute"), again + 24);  // No further round.
}

}  // namespace
}  // namespace almanac::client
