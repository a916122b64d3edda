// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// M-01 to M-06: the client library as its users see it, against real servers. Proxies before the
// servers count and hold up what goes over the wire.
#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/client_test_kit.h"
#include "testing/cluster/fault_proxy.h"
#include "testing/cluster/meta_server_process.h"
#include "testing/temporary_directory.h"

namespace almanac::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::chrono::hours kHour{1};

class ClientRows : public ::testing::Test {
 protected:
  void SetUp() override {
    group_ = std::make_unique<MetaGroup>(ALMANAC_META_PROGRAM, 3);
    ASSERT_TRUE(group_->Form());
    proxies_ = std::make_unique<FaultProxies>(*group_, 11);
    client_ = NewClient(proxies_->Addresses());
    ASSERT_TRUE(Ok(client_->Open()));
  }

  /// The requests whose target begins so, from now on, are counted, and passed on.
  void Count(const std::string& target_prefix) {
    proxies_->SetPlan({{{Fault::kCounted, 1.0}}, target_prefix});
    counted_before_ = proxies_->count(Fault::kCounted);
  }
  std::uint64_t counted() const { return proxies_->count(Fault::kCounted) - counted_before_; }

  void KillAll() {
    for (std::size_t i = 0; i < group_->size(); ++i) group_->server(i).Kill();
  }

  std::unique_ptr<MetaGroup> group_;
  std::unique_ptr<FaultProxies> proxies_;
  std::unique_ptr<MetaClient> client_;
  std::uint64_t counted_before_ = 0;
};

TEST_F(ClientRows, M01ReadsAreAnsweredFromMemory) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("telemetry")));
  KillAll();
  Count("/");
  MetaClient::Reader reader = client_->NewReader();
  const Instant began = TestNow();
  constexpr int kReads = 100'000;
  for (int i = 0; i < kReads; ++i) {
    ASSERT_TRUE(reader.Get().FindDatabase("telemetry"));
    ASSERT_FALSE(reader.Get().FindDatabase("other"));
  }
  // Microseconds each, with no server anywhere.
  EXPECT_LT(TestNow() - began, seconds(2));
  EXPECT_TRUE(client_->metadata().FindDatabase("telemetry").FindRetentionPolicy(""));
  // A version that is held is immutable, whatever comes after it.
  const Metadata held = client_->metadata();
  const std::uint64_t index = held.index();
  client_->Close();
  EXPECT_EQ(index, held.index());
  EXPECT_TRUE(client_->metadata().FindDatabase("telemetry"));
}

TEST_F(ClientRows, M02AWriteReturnsWhenTheCopyHereShowsIt) {
  Count("/execute");
  ASSERT_TRUE(Ok(client_->CreateDatabase("first")));
  EXPECT_GE(counted(), 1U);  // By HTTP, to a meta server.
  proxies_->Heal();
  for (int i = 0; i < 50; ++i) {
    const std::string name = "db" + std::to_string(i);
    const auto created = client_->CreateDatabase(name);
    ASSERT_TRUE(Ok(created));
    EXPECT_EQ(name, created->view.name());
    ASSERT_TRUE(client_->metadata().FindDatabase(name)) << name;
    ASSERT_TRUE(Ok(client_->DropDatabase(name)));
    ASSERT_FALSE(client_->metadata().FindDatabase(name)) << name;
  }
  // Where no state gets through, the wait has an end, and the error says that it was applied.
  // A poll that a server holds already would still get through: another's change ends that one.
  proxies_->SetPlan({{{Fault::kHalfOpen, 1.0}}, "/?"});
  const auto judge = NewClient(group_->HttpAddresses());
  ASSERT_TRUE(Ok(judge->Open()));
  ASSERT_TRUE(Ok(judge->CreateDatabase("of another")));
  ASSERT_TRUE(Eventually([&] { return proxies_->count(Fault::kHalfOpen) >= 1; }));
  const Instant began = TestNow();
  const auto unseen = client_->CreateDatabase("unseen", milliseconds(700));
  EXPECT_LT(TestNow() - began, seconds(2));
  ASSERT_FALSE(unseen);
  EXPECT_EQ(ClientErrorCode::kNotYetVisible, unseen.error().code) << unseen.error().message;
  proxies_->Heal();
  EXPECT_TRUE(Eventually([&] { return judge->metadata().FindDatabase("unseen") ? true : false; }));
}

TEST_F(ClientRows, M03ChangesOfOthersArriveByLongPoll) {
  std::atomic<std::uint64_t> told{0};
  MetaClientOptions options;
  options.servers = proxies_->Addresses();
  options.on_change = [&](const Metadata& now) { told.store(now.index()); };
  const auto listener = std::move(*MetaClient::Create(std::move(options)));
  ASSERT_TRUE(Ok(listener->Open()));
  for (int i = 0; i < 20; ++i) {
    const Metadata seen = listener->metadata();
    const Instant began = TestNow();
    std::thread writer([&] { EXPECT_TRUE(Ok(client_->CreateDatabase("db" + std::to_string(i)))); });
    const auto changed = listener->WaitForChange(seen, seconds(5));
    writer.join();
    ASSERT_TRUE(Ok(changed));
    EXPECT_GT(changed->index(), seen.index());
    EXPECT_LT(TestNow() - began, seconds(2));
  }
  EXPECT_TRUE(Eventually([&] { return told.load() == client_->metadata().index(); }));
  // A poll is held: clients that have nothing to hear of ask for nothing.
  Count("/?index=");
  ASSERT_TRUE(Ok(client_->CreateDatabase("last")));
  ASSERT_TRUE(Ok(listener->WaitForIndex(client_->metadata().index(), seconds(5))));
  const std::uint64_t after_the_change = counted();
  EXPECT_EQ(ClientErrorCode::kTimeout,
            listener->WaitForChange(listener->metadata(), seconds(2)).error().code);
  EXPECT_LE(counted(), after_the_change + 3);
}

/// Past the proxies, which rewrite the addresses in the metadata and so change its digest.
TEST_F(ClientRows, M03ChangesArriveAsDeltasWithAFallback) {
  const auto client = NewClient(group_->HttpAddresses());
  ASSERT_TRUE(Ok(client->Open()));
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Ok(client->CreateDatabase("db" + std::to_string(i))));
  const auto read = client->ReadConsistent();
  ASSERT_TRUE(Ok(read));
  EXPECT_GE(client->freshness().deltas, 11U);
  EXPECT_EQ(client->freshness().delta_fallbacks, 0U);

  const auto get = [&](const std::string& target) {
    return group_->server(0).Get(target).value_or(http::ClientResponse{});
  };
  const std::string index = std::to_string(read->index());
  ASSERT_TRUE(Eventually([&] { return get("/?index=0").body == read->Encode(); }));
  EXPECT_EQ(get("/?index=2&delta=rejected").body, read->Encode());
  EXPECT_EQ(get("/?index=2&delta=" + index + "-1").body, read->Encode());
  const std::string metrics = get("/metrics").body;
  EXPECT_THAT(metrics, ::testing::ContainsRegex("fallbacks_total.reason=.rejected.. [1-9]"));
  EXPECT_THAT(metrics, ::testing::ContainsRegex("fallbacks_total.reason=.unknown_base.. [1-9]"));

  for (const std::string& seen : {index, std::string("999999")}) {
    const http::ClientResponse unchanged = get("/?index=" + seen + "&wait=10");
    EXPECT_EQ(unchanged.status, 204);
    EXPECT_EQ(unchanged.headers.Get("Influxdb-Metaindex").value_or(""), index);
  }
  EXPECT_EQ(get("/?index=0&wait=-1").status, 400);
  EXPECT_EQ(get("/?index=0&delta=7").status, 400);
}

TEST(ClientDeltas, M03OnlyNodesGetHashesInDeltas) {
  const std::string secret(32, 's');
  MetaGroup group(ALMANAC_META_PROGRAM, 1);
  ASSERT_TRUE(group.Form());
  ASSERT_TRUE(group.server(0).Stop());
  group.server(0).Set("auth-enabled", "true");
  group.server(0).Set("internal-shared-secret", "\"" + secret + "\"");
  group.server(0).Start();
  const auto client_with = [&](AuthOptions auth) {
    MetaClientOptions options;
    options.servers = group.HttpAddresses();
    options.auth = std::move(auth);
    return std::move(*MetaClient::Create(std::move(options)));
  };
  const auto node = client_with({secret, "", ""});
  ASSERT_TRUE(Ok(node->Open(seconds(20))));
  ASSERT_TRUE(Ok(node->CreateUser("root", "root's password", true)));
  const auto user = client_with({"", "root", "root's password"});
  ASSERT_TRUE(Ok(user->Open()));
  ASSERT_TRUE(Ok(node->CreateUser("ann", "ann's password", false)));
  ASSERT_TRUE(Ok(user->WaitForIndex(node->metadata().index())));
  EXPECT_TRUE(user->metadata().FindUser("ann"));
  EXPECT_EQ(user->metadata().Encode().find("$10$"), std::string::npos);
  EXPECT_NE(node->metadata().Encode().find("$10$"), std::string::npos);
  EXPECT_TRUE(Ok(node->Authenticate("ann", "ann's password")));
  for (const MetaClient* client : {node.get(), user.get()}) {
    EXPECT_GE(client->freshness().deltas, 1U);
    EXPECT_EQ(client->freshness().delta_fallbacks, 0U);
  }
}

TEST_F(ClientRows, M03AnOlderStateIsNeverInstalled) {
  IndexWatch watch(*client_);
  std::atomic<int> wakes{0};
  proxies_->SetPlan({{{Fault::kReplay, 0.6}}, "/?index="});
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Ok(client_->CreateDatabase("db" + std::to_string(i))));
    ASSERT_TRUE(client_->metadata().FindDatabase("db" + std::to_string(i)));
  }
  watch.End();
  EXPECT_GT(proxies_->count(Fault::kReplay), 0U);
  EXPECT_FALSE(watch.went_back());
}

TEST_F(ClientRows, M04AnyServerWillDoAndTheLeaderIsRemembered) {
  const auto leader = group_->Leader();
  ASSERT_TRUE(leader.has_value());
  const std::size_t follower = (*leader + 1) % group_->size();
  const auto client = NewClient({proxies_->proxy(follower).address()});
  ASSERT_TRUE(Ok(client->Open()));
  ASSERT_TRUE(Ok(client->CreateDatabase("by_redirect")));
  // Once it knows, it goes there and nowhere else.
  Count("/execute");
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Ok(client->DropDatabase("none")));
  EXPECT_EQ(10U, counted());
  proxies_->Heal();
  // A leader that dies costs a pause, not an error.
  group_->server(*leader).Kill();
  EXPECT_TRUE(Ok(client->CreateDatabase("after_the_leader", seconds(20))));
  group_->server(*leader).Start();
}

TEST_F(ClientRows, M04RetriesEndAtTheDeadlineAndAfterAnAnswer) {
  // A refusal is an answer: sent once.
  Count("/execute");
  const auto refused = client_->SetDefaultRetentionPolicy("nowhere", "none");
  const std::uint64_t asked = counted();
  ASSERT_FALSE(refused);
  EXPECT_EQ("database not found: nowhere", refused.error().message);
  EXPECT_TRUE(refused.error().is_refusal());
  EXPECT_LE(asked, 2U);  // Itself, and perhaps a redirect.
  // Lost replies: sent again, applied once.
  proxies_->SetPlan({{{Fault::kDropReply, 0.5}}, "/execute"});
  const auto before = client_->Barrier();  // A refusal counts, too, and is not waited for.
  ASSERT_TRUE(Ok(before));
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Ok(client_->CreateDataNode("d" + std::to_string(i) + ":8086",
                                           "d" + std::to_string(i) + ":8088")));
  }
  EXPECT_GT(proxies_->count(Fault::kDropReply), 0U);
  EXPECT_EQ(20U, client_->metadata().data_node_count());
  EXPECT_EQ(*before + 20, client_->metadata().index());
  // Nobody there: an error by the deadline.
  proxies_->Heal();
  const auto direct = NewClient(group_->HttpAddresses());
  ASSERT_TRUE(Ok(direct->Open()));
  KillAll();
  const Instant began = TestNow();
  const auto nobody = direct->DropDatabase("none", milliseconds(800));
  EXPECT_LT(TestNow() - began, seconds(2));
  ASSERT_FALSE(nobody);
  EXPECT_EQ(ClientErrorCode::kUnavailable, nobody.error().code);
  EXPECT_THAT(nobody.error().message, ::testing::HasSubstr("meta service unavailable"));
  // Closed: at once, and not as a success.
  client_->Close();
  const Instant closed = TestNow();
  EXPECT_EQ(ClientErrorCode::kClosed, client_->DropDatabase("none").error().code);
  EXPECT_LT(TestNow() - closed, milliseconds(200));
}

TEST_F(ClientRows, M05APasswordChangedElsewhereCountsHere) {
  const auto other = NewClient(proxies_->Addresses());
  ASSERT_TRUE(Ok(other->Open()));
  ASSERT_TRUE(Ok(other->CreateUser("ada", "first", true)));
  ASSERT_TRUE(Ok(other->CreateUser("bob", "unchanged", false)));
  ASSERT_TRUE(Ok(client_->WaitForIndex(other->metadata().index())));
  EXPECT_TRUE(Ok(client_->Authenticate("ada", "first")));
  EXPECT_TRUE(Ok(client_->Authenticate("bob", "unchanged")));
  EXPECT_EQ("authentication failed", client_->Authenticate("ada", "wrong").error().message);
  EXPECT_EQ("user not found", client_->Authenticate("eve", "x").error().message);
  // The second time costs no bcrypt.
  const Instant began = TestNow();
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(Ok(client_->Authenticate("bob", "unchanged")));
  EXPECT_LT(TestNow() - began, seconds(1));

  ASSERT_TRUE(Ok(other->UpdateUser("ada", "second")));
  ASSERT_TRUE(Ok(client_->WaitForIndex(other->metadata().index())));
  EXPECT_EQ("authentication failed", client_->Authenticate("ada", "first").error().message);
  EXPECT_TRUE(Ok(client_->Authenticate("ada", "second")));
  ASSERT_TRUE(Ok(other->DropUser("ada")));
  ASSERT_TRUE(Ok(client_->WaitForIndex(other->metadata().index())));
  EXPECT_EQ("user not found", client_->Authenticate("ada", "second").error().message);
}

TEST_F(ClientRows, M05OnlyAHigherIndexWakesTheWaiters) {
  std::vector<std::uint64_t> told;
  std::mutex mutex;
  MetaClientOptions options;
  options.servers = proxies_->Addresses();
  options.on_change = [&](const Metadata& now) {
    const std::lock_guard lock(mutex);
    told.push_back(now.index());
  };
  const auto listener = std::move(*MetaClient::Create(std::move(options)));
  ASSERT_TRUE(Ok(listener->Open()));
  proxies_->SetPlan({{{Fault::kReplay, 0.5}}, "/?index="});
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Ok(client_->DropDatabase("none")));
  ASSERT_TRUE(Ok(listener->WaitForIndex(client_->metadata().index(), seconds(20))));
  listener->Close();
  EXPECT_FALSE(told.empty());
  EXPECT_TRUE(std::is_sorted(told.begin(), told.end()));
  EXPECT_EQ(told.end(), std::adjacent_find(told.begin(), told.end())) << "woken without a change";
}

TEST_F(ClientRows, M06OpenFetchesAndCloseStops) {
  ASSERT_TRUE(Ok(client_->CreateDatabase("before")));
  const auto late = NewClient(proxies_->Addresses());
  EXPECT_EQ(0U, late->metadata().index());
  EXPECT_EQ(ClientErrorCode::kClosed, late->DropDatabase("none").error().code);  // Not open yet.
  ASSERT_TRUE(Ok(late->Open()));
  EXPECT_TRUE(late->metadata().FindDatabase("before"));
  EXPECT_EQ("meta client already open", late->Open().error().message);
  late->Close();
  client_->Close();
  const auto other = NewClient(group_->HttpAddresses());  // Past the proxies.
  ASSERT_TRUE(Ok(other->Open()));
  // A poll that was sent just before Close() may still reach its proxy, so counting begins after
  // some changes. A client that still polls would follow the later ones too.
  ASSERT_TRUE(Ok(other->CreateDatabase("after")));
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Ok(other->DropDatabase("none")));
  Count("/");
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Ok(other->CreateDatabase("db" + std::to_string(i))));
  EXPECT_EQ(0U, counted());
  EXPECT_FALSE(late->metadata().FindDatabase("after"));
}

TEST_F(ClientRows, M06OpensFromASavedCopyAndSaysHowOldItIs) {
  const TemporaryDirectory directory;
  MetaClientOptions options;
  options.servers = proxies_->Addresses();
  options.directory = directory.path() + "/meta";
  const auto new_client = [&] { return std::move(*MetaClient::Create(options)); };
  {
    const auto first = new_client();
    ASSERT_TRUE(Ok(first->Open()));
    ASSERT_TRUE(Ok(first->CreateDatabase("saved")));
  }
  KillAll();
  options.servers = {"127.0.0.1:1"};  // It knows the members from its last life.
  const auto second = new_client();
  ASSERT_TRUE(Ok(second->Open(seconds(3))));
  EXPECT_TRUE(second->metadata().FindDatabase("saved"));
  const Freshness old = second->freshness();
  EXPECT_TRUE(old.is_from_disk);
  EXPECT_GT(old.age, std::chrono::nanoseconds(0));
  EXPECT_LT(old.age, kHour);
  for (std::size_t i = 0; i < group_->size(); ++i) group_->server(i).Start();
  EXPECT_TRUE(Ok(second->CreateDatabase("again", seconds(30))));
  EXPECT_FALSE(second->freshness().is_from_disk);
  // Without a copy and without servers there is nothing to open with.
  KillAll();
  const auto empty = NewClient(proxies_->Addresses());
  const auto refused = empty->Open(milliseconds(800));
  ASSERT_FALSE(refused);
  EXPECT_NE("", refused.error().message);
}

}  // namespace
}  // namespace almanac::testing
