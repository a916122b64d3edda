// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whom a client asks and believes: a web server, a node of no cluster or another cluster may stand
// where one of its servers was.
//
// Layer: client.
#include <atomic>
#include <thread>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

using std::chrono::milliseconds;

class Strangers : public OpenClientTest {
 protected:
  /// All but m1 are away, and m2 is back once m1 was asked more than `requests` times meanwhile.
  [[nodiscard]] std::thread RestartOthers(int requests) {
    for (const int away : {2, 3}) service_.SetDown(FakeService::AddressOf(away), true);
    const int enough = service_.requests_to("m1:8091") + requests;
    return std::thread([this, enough] {
      EXPECT_TRUE(Eventually([&] { return service_.requests_to("m1:8091") > enough; }));
      service_.SetDown(FakeService::AddressOf(2), false);
    });
  }
};

TEST_F(Strangers, RedirectsToStrangersAreNotFollowed) {
  service_.SetOverride(
      [](const std::string& server,
         const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!IsExecute(request) || server == "evil:80") return std::nullopt;
        http::ClientResponse response;
        response.status = 307;
        response.headers.Set("Location", "http://evil:80/execute");
        return response;
      });
  const auto dropped = client_->DropDatabase("a", milliseconds(200));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable) << dropped.error().message;
  EXPECT_NE(dropped.error().message.find("evil:80"), std::string::npos);
}

/// `from` answers all that it is asked with `status`, naming no group.
FakeService::Override Refusing(const std::string& from, int status) {
  return [from, status](const std::string& server,
                        const http::ClientRequest&) -> std::optional<http::ClientResponse> {
    if (server != from) return std::nullopt;
    http::ClientResponse response;
    response.status = status;
    response.body = R"({"error":"nothing for you here"})";
    return response;
  };
}

/// Its address went to a web server, or the node was replaced and waits to be added.
TEST_F(Strangers, AServerOfNoGroupRefusesForNobodyElse) {
  for (const int status : {400, 401, 404}) {
    FakeService service;
    service.SetOverride(Refusing("m1:8091", status));
    service.SetLeader(2);
    const auto client = MakeClient(service);
    ASSERT_TRUE(client->Open()) << status;
    for (int i = 0; i < 5; ++i) {
      const auto dropped = client->DropDatabase("a");
      EXPECT_TRUE(dropped) << status << ": " << dropped.error().message;
    }
  }
}

/// The others only restart.
TEST_F(Strangers, AServerOfNoGroupDoesNotSpeakForThoseThatAreAway) {
  service_.SetLeader(2);
  ASSERT_TRUE(client_->DropDatabase("a"));
  service_.SetOverride(Refusing("m1:8091", 401));
  std::thread later = RestartOthers(3);
  const auto dropped = client_->DropDatabase("a", kTestTimeout);
  EXPECT_TRUE(dropped) << dropped.error().message;
  later.join();
}

/// The client was told other names than the servers have for each other, and reaches only those.
TEST_F(Strangers, ServersCanBeToldByOtherNames) {
  MetaClientOptions options = TestOptions();
  options.servers = {"alias2:8091", "alias3:8091", "alias1:8091"};
  service_.SetAllDown();  // By their own names.
  service_.SetAlias("alias1:8091", FakeService::AddressOf(1));
  const auto client = MakeClient(service_, options);
  ASSERT_TRUE(client->Open());
  const auto dropped = client->DropDatabase("a");
  EXPECT_TRUE(dropped) << dropped.error().message;
}

/// An old address of the cluster, told at the start, is another cluster's by now.
TEST_F(Strangers, WhileMembersAnswerNobodyElseIsAsked) {
  MetaClientOptions options = TestOptions();
  options.servers.emplace_back("old:8091");
  const auto client = MakeClient(service_, options);
  ASSERT_TRUE(client->Open());
  ASSERT_TRUE(client->DropDatabase("a"));
  const int before = service_.requests_to("old:8091");
  const std::string group = client->metadata().group();
  service_.SetOverride(
      [&](const std::string& server,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!IsExecute(request) || server == "old:8091") return std::nullopt;
        http::ClientResponse response;
        response.status = 503;
        response.headers.Set("Almanac-Group", group);
        response.body = R"({"error":"no leader"})";
        return response;
      });
  EXPECT_FALSE(client->DropDatabase("a", milliseconds(300)));
  EXPECT_EQ(service_.requests_to("old:8091"), before);
}

/// Answers /join: its outcome is unknown, until `has_settled`; then it is refused.
FakeService::Override RefusingJoins(const std::atomic<bool>& has_settled) {
  return [&has_settled](const std::string&,
                        const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
    if (!request.url.ends_with("/join")) return std::nullopt;
    http::ClientResponse response;
    response.status = has_settled ? 409 : 503;
    response.body = has_settled ? R"({"error":"m4:8091 is a member of another cluster"})"
                                : R"({"error":"outcome unknown: leadership lost"})";
    return response;
  };
}

/// A server that has not heard of the new leader yet takes the new member for a stranger.
TEST_F(Strangers, ARefusedJoinSaysNothingOfTheAttemptBefore) {
  for (const bool was_added : {true, false}) {
    std::atomic<bool> has_settled{false};
    service_.SetOverride(RefusingJoins(has_settled));
    const std::string address = was_added ? "m4:8091" : "m5:8091";
    const int before = service_.requests("/join");
    std::thread later([&] {
      EXPECT_TRUE(Eventually([&] { return service_.requests("/join") > before; }));
      if (was_added) {
        const auto added = service_.Apply(model::CreateMetaNode{address, "m4:8089", 5});
        EXPECT_TRUE(client_->WaitForIndex(added.index.value(), kTestTimeout));
      }
      has_settled = true;
    });
    const auto joined = client_->JoinMetaNode(address, kTestTimeout);
    later.join();
    service_.SetOverride(nullptr);
    EXPECT_EQ(joined.has_value(), was_added);
    EXPECT_TRUE(joined || joined.error().code == ClientErrorCode::kUnknownOutcome);
  }
}

TEST_F(Strangers, AJoinThatIsRefusedAtOnceIsRefused) {
  const std::atomic<bool> has_settled{true};
  service_.SetOverride(RefusingJoins(has_settled));
  const auto joined = client_->JoinMetaNode("m4:8091");
  service_.SetOverride(nullptr);
  ASSERT_FALSE(joined);
  EXPECT_EQ(joined.error().code, ClientErrorCode::kRejected) << joined.error().message;
}

/// All members are away for a moment, and one old address answers for another cluster.
TEST_F(Strangers, NothingIsOrderedInAnotherCluster) {
  MetaClientOptions options = TestOptions();
  options.servers.emplace_back("old:8091");
  const auto client = MakeClient(service_, options);
  ASSERT_TRUE(client->Open());
  std::atomic<int> ordered{0};
  service_.SetOverride(
      [&](const std::string& server,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (server != "old:8091") return std::nullopt;
        if (IsExecute(request)) ++ordered;
        http::ClientResponse response;
        response.status = 200;
        response.headers.Set("Almanac-Group", std::string(32, '9'));
        return response;
      });
  service_.SetAllDown();
  const auto dropped = client->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable) << dropped.error().message;
  EXPECT_EQ(ordered, 0);
}

/// What m1 was asked since its host was set up anew, and founded a cluster of its own.
struct Refounded {
  std::atomic<int> states{0};
  std::atomic<int> commands{0};

  [[nodiscard]] FakeService::Override Override() {
    return [this, other = FakeService(9).cluster()](
               const std::string& server,
               const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
      if (server != "m1:8091") return std::nullopt;
      http::ClientResponse response;
      response.status = 200;
      response.headers.Set("Almanac-Group", model::GroupIdText(other->group_id()));
      response.headers.Set("Influxdb-Metaindex", std::to_string(other->index().value()));
      response.body = "m1:8089";
      if (const auto meant = request.headers.Get("Almanac-Group");
          meant && *meant != model::GroupIdText(other->group_id())) {
        response.status = 503;
        response.body = R"({"error":"not for this server"})";
      } else if (IsExecute(request)) {
        ++commands;
      }
      if (request.url.find("/?index=") != std::string::npos) {
        ++states;
        response.body = wire::EncodeData(*other);
      }
      return response;
    };
  }
};

TEST_F(Strangers, AMemberThatFoundedAnotherClusterDrawsNobodyThere) {
  Refounded m1;
  service_.SetLeader(2);
  service_.SetOverride(m1.Override());
  // The client looks there while it reaches nobody else; a poll may be held there from before.
  service_.SetAllDown();
  service_.SetDown("m1:8091", false);
  ASSERT_TRUE(Eventually([&] { return m1.states > 0; }));
  for (const int away : {2, 3}) service_.SetDown(FakeService::AddressOf(away), false);
  // Nor while the others only restart.
  std::thread later = RestartOthers(5);
  const auto created = client_->CreateDatabase("db", kTestTimeout);
  EXPECT_TRUE(created) << created.error().message;
  later.join();
  EXPECT_EQ(client_->freshness().resets, 0U);
  EXPECT_EQ(m1.commands, 0);
  service_.SetOverride(nullptr);  // The client polls until it is gone.
}

/// It is the first that is up after a power failure, and the client has only what it saved.
TEST_F(Strangers, NorWhoStartsWithWhatWasSaved) {
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  ASSERT_TRUE(MakeClient(service_, SavingOptions(), files)->Open());
  Refounded m1;
  service_.SetLeader(2);
  service_.SetOverride(m1.Override());
  for (const int away : {2, 3}) service_.SetDown(FakeService::AddressOf(away), true);
  const auto client = MakeClient(service_, SavingOptions(), files);
  ASSERT_TRUE(client->Open());
  EXPECT_GT(m1.states, 0);
  EXPECT_TRUE(client->freshness().is_from_disk);
  for (const int away : {2, 3}) service_.SetDown(FakeService::AddressOf(away), false);
  EXPECT_TRUE(client->CreateDatabase("db", kTestTimeout));
  EXPECT_EQ(client->freshness().resets, 0U);
  EXPECT_EQ(m1.commands, 0);
  service_.SetOverride(nullptr);  // The client polls until it is gone.
}

/// `influxd-meta recover` on m1; m2 is lost, and m3 waits for a leader of the old group.
TEST_F(Strangers, ARecoveredClusterIsFollowedAtOnce) {
  const std::string group = client_->metadata().group();
  service_.SetOverride(
      [group](const std::string& server,
              const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (server != "m3:8091") return std::nullopt;
        http::ClientResponse response;
        response.status = request.url.ends_with("/ping") ? 200 : 503;
        response.headers.Set("Almanac-Group", group);
        response.headers.Set("Influxdb-Metaindex", "1");
        return response;
      });
  service_.SetAllDown();
  service_.ReplaceHistory(9, 1'000'050);
  for (const int server : {1, 3}) service_.SetDown(FakeService::AddressOf(server), false);
  const auto created = client_->CreateDatabase("db", kTestTimeout);
  EXPECT_TRUE(created) << created.error().message;
  EXPECT_EQ(client_->freshness().resets, 1U);
}

/// The long poll hangs at a member that is cut off.
TEST_F(Strangers, ACommandFindsARecoveredClusterByItself) {
  const auto polls = std::make_shared<std::atomic<int>>(0);
  service_.SetHook([polls](const std::string&, const http::ClientRequest& request) {
    const bool is_poll = request.url.find("&wait=") != std::string::npos;
    if (is_poll) ++*polls;
    return is_poll ? Fault::kHang : Fault::kNone;
  });
  // A poll that is already held would fail below, and the poller would find the new cluster first.
  (void)service_.Apply(model::CreateDatabase{"ends-the-poll", std::nullopt});
  ASSERT_TRUE(Eventually([&] { return *polls > 0; }));
  service_.SetAllDown();
  service_.ReplaceHistory(9, 1'000'050);
  service_.SetDown(FakeService::AddressOf(1), false);
  const auto created = client_->CreateDatabase("db", std::chrono::seconds(5));
  EXPECT_TRUE(created) << created.error().message;
  EXPECT_EQ(client_->freshness().resets, 1U);
}

/// Its secret is an old one, or its clock is wrong.
TEST_F(Strangers, AMemberThatRefusesCredentialsDoesNotSpeakForAll) {
  ASSERT_TRUE(client_->DropDatabase("a"));  // m1 leads, and is asked first.
  const std::string group = client_->metadata().group();
  std::atomic<int> refused{0};
  service_.SetOverride(
      [&](const std::string& server,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (server != "m1:8091" || !IsExecute(request)) return std::nullopt;
        ++refused;
        http::ClientResponse response;
        response.status = 401;
        response.headers.Set("Almanac-Group", group);
        response.body = R"({"error":"authorization failed"})";
        return response;
      });
  service_.SetLeader(2);
  const auto dropped = client_->DropDatabase("a");
  EXPECT_TRUE(dropped) << dropped.error().message;
  EXPECT_EQ(refused, 1);
}

}  // namespace
}  // namespace almanac::client
