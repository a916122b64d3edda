// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sentences of the installed headers that depend on both the library and the servers.
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "almanac/authorization.h"
#include "almanac/client_io.h"
#include "client_test_kit.h"
#include "lagging_client.h"
#include "testing/cluster/meta_server_process.h"

namespace almanac::testing {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class ClientPromises : public ::testing::Test {
 protected:
  static constexpr seconds kLeaseDuration{3};

  static MetaSettings Settings() {
    MetaSettings settings = MetaGroup::QuickElections();
    settings["lease-duration"] = "\"" + std::to_string(kLeaseDuration.count()) + "s\"";
    return settings;
  }
  void SetUp() override {
    ASSERT_TRUE(group_.Form());
    ASSERT_TRUE(Ok(a_->Open()));
    ASSERT_TRUE(Ok(b_->Open()));
  }
  /// From now on, the cache of `b_` stays as the leader's state is now.
  void FreezeB() {
    b_.Lag();
    ASSERT_TRUE(Ok(b_->Barrier()));
  }
  [[nodiscard]] Metadata Truth() const { return *a_->ReadConsistent(); }
  void PostJson(const std::string& path, std::string body) {
    const SystemClock clock;
    http::ClientRequest request;
    request.method = "POST";
    request.url = "http://" + group_.server(0).http() + path;
    request.body = std::move(body);
    request.deadline = clock.Now() + seconds(30);
    const auto response = http::Fetch(**http::Client::Create(clock), std::move(request));
    ASSERT_TRUE(response.has_value());
    ASSERT_EQ(response->status, 200) << response->body;
  }

  const RetentionPolicySpec week_{"week", hours(168), {}, {}};
  const RetentionPolicySpec day_{"day", hours(24), {}, {}};
  MetaGroup group_{ALMANAC_META_PROGRAM, 1, Settings()};
  const std::unique_ptr<MetaClient> a_ = NewClient(group_.HttpAddresses());
  LaggingClient b_{group_.HttpAddresses()};
};

TEST_F(ClientPromises, AnEarlyRenewalLastsAWholeDuration) {
  ASSERT_TRUE(Ok(a_->CreateDataNode("127.0.0.1:1", "127.0.0.1:2")));
  ASSERT_TRUE(Ok(b_->CreateDataNode("127.0.0.1:3", "127.0.0.1:4")));
  a_->SetOwnTcpAddress("127.0.0.1:2");
  b_->SetOwnTcpAddress("127.0.0.1:4");
  ASSERT_TRUE(a_->AcquireLease("work")->granted);
  std::this_thread::sleep_for(kLeaseDuration / 3);
  const Instant renewed = TestNow();
  ASSERT_TRUE(a_->AcquireLease("work")->granted);
  ASSERT_TRUE(Eventually([&] { return b_->AcquireLease("work")->granted; }));
  EXPECT_GE(TestNow() - renewed, kLeaseDuration);
}

TEST_F(ClientPromises, TlsInASharedIoAloneSendsNoCredentials) {
  MetaClientOptions options;
  options.servers = group_.HttpAddresses();
  options.io = *ClientIo::Create({.enabled = true, .insecure = false, .ca_file = ""});
  EXPECT_TRUE(Ok((*MetaClient::Create(options))->Open()));
  for (const AuthOptions& auth : {AuthOptions{"secret", "", ""}, AuthOptions{"", "ann", "pwd"}}) {
    options.auth = auth;
    options.tls.enabled = false;
    EXPECT_EQ(CodeOf(MetaClient::Create(options)), "invalid");
    options.tls.enabled = true;
    EXPECT_EQ(CodeOf(MetaClient::Create(options)), "ok");
  }
}

TEST_F(ClientPromises, ACreateAfterAnotherClientsDropHasItsEffect) {
  ASSERT_TRUE(Ok(a_->CreateDatabase("db")));
  FreezeB();
  ASSERT_TRUE(Ok(a_->DropDatabase("db")));
  EXPECT_TRUE(Ok(b_->CreateDatabase("db")));
  EXPECT_TRUE(Truth().FindDatabase("db"));

  FreezeB();
  ASSERT_TRUE(Ok(a_->DropDatabase("db")));
  ASSERT_TRUE(Ok(b_->CreateDatabaseWithRetentionPolicy("db", week_)));
  EXPECT_EQ(Truth().FindDatabase("db").default_retention_policy(), "week");

  ASSERT_TRUE(Ok(a_->CreateUser("ann", "old", false)));
  for (const char* password : {"old", "new"}) {
    FreezeB();
    ASSERT_TRUE(Ok(a_->DropUser("ann")));
    EXPECT_TRUE(Ok(b_->CreateUser("ann", password, false)));
    EXPECT_TRUE(Truth().FindUser("ann"));
  }
}

TEST_F(ClientPromises, ALaggingCreateKeepsTheDefaultPolicy) {
  for (const std::string name : {"plain", "with-policy"}) {
    FreezeB();
    ASSERT_TRUE(Ok(a_->CreateDatabaseWithRetentionPolicy(name, week_)));
    if (name == "plain") {
      EXPECT_EQ(CodeOf(b_->CreateDatabase(name)), "ok");
    } else {
      EXPECT_EQ(CodeOf(b_->CreateDatabaseWithRetentionPolicy(name, day_)), "rejected");
    }
    const Metadata truth = Truth();
    EXPECT_EQ(truth.FindDatabase(name).default_retention_policy(), "week");
    EXPECT_EQ(truth.FindDatabase(name).retention_policy_count(), 1U);
  }
}

TEST_F(ClientPromises, WithoutALeaderACachedSuccessStaysAndARejectionIsUnavailable) {
  ASSERT_TRUE(Ok(a_->CreateDatabaseWithRetentionPolicy("db", week_)));
  ASSERT_TRUE(Ok(a_->CreateUser("ann", "pwd", false)));
  group_.server(0).Kill();
  EXPECT_EQ(CodeOf(a_->CreateDatabase("db", hours(1))), "ok");
  EXPECT_EQ(CodeOf(a_->CreateUser("ann", "pwd", false, seconds(1))), "ok");
  EXPECT_EQ(CodeOf(a_->CreateUser("ann", "other", false, seconds(1))), "unavailable");
  EXPECT_EQ(CodeOf(a_->CreateDatabaseWithRetentionPolicy("db", day_, hours(1))), "unavailable");
}

TEST_F(ClientPromises, TwoClientsCreateAnIdenticalUser) {
  FreezeB();
  ASSERT_TRUE(Ok(a_->CreateUser("ann", "pwd", true)));
  EXPECT_EQ(CodeOf(b_->CreateUser("ann", "pwd", true)), "ok");
  FreezeB();
  ASSERT_TRUE(Ok(a_->CreateUser("bob", "pwd", true)));
  EXPECT_EQ(CodeOf(b_->CreateUser("bob", "pwd", false)), "exists");
  auto first = std::async([&] { return a_->CreateUser("eve", "pwd", false); });
  EXPECT_EQ(CodeOf(b_->CreateUser("eve", "pwd", false)), "ok");
  EXPECT_EQ(CodeOf(first.get()), "ok");
}

TEST_F(ClientPromises, AnInheritedClientIsClosed) {
  ASSERT_TRUE(Ok(a_->CreateDatabase("db")));
  ASSERT_TRUE(Ok(a_->CreateUser("root", "pwd", true)));
  const pid_t child = ::fork();
  if (child == 0) {
    int others = 0;
    for (const std::string& code :
         {CodeOf(a_->CreateDatabase("db")), CodeOf(a_->CreateUser("root", "pwd", true)),
          CodeOf(a_->Authenticate("root", "pwd")), CodeOf(a_->DropDatabase("db")),
          CodeOf(a_->WaitForIndex(1)), CodeOf(a_->Ping(false)), CodeOf(a_->Open()),
          CodeOf(a_->RemoveMetaNode("127.0.0.1:1")), CodeOf(a_->AcquireLease("work"))}) {
      others += code == "closed" ? 0 : 1;
    }
    ::_exit(others);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(Ok(a_->Authenticate("root", "pwd")));
}

TEST_F(ClientPromises, AJoinIsRejectedUntilItsServerRunsAndARemovalNeedsNoOpen) {
  MetaServerProcess& second = group_.Add();
  EXPECT_EQ(CodeOf(a_->JoinMetaNode(second.http(), seconds(60))), "rejected");
  second.Start();
  ASSERT_TRUE(Eventually([&] { return a_->JoinMetaNode(second.http(), seconds(60)).has_value(); }));
  const auto unopened = NewClient({group_.server(0).http()});
  EXPECT_TRUE(Ok(unopened->RemoveMetaNode(second.http(), false, seconds(60))));
  EXPECT_EQ(Truth().meta_node_count(), 1U);
}

TEST_F(ClientPromises, OpenSaysWhyItFailed) {
  EXPECT_EQ(CodeOf(a_->Open()), "rejected");
  const auto client = NewClient(group_.HttpAddresses());
  group_.server(0).Pause();
  EXPECT_EQ(CodeOf(client->Open(seconds(1))), "timeout");
  group_.server(0).Kill();
  EXPECT_EQ(CodeOf(client->Open(seconds(1))), "unavailable");
  group_.server(0).Start();
  EXPECT_EQ(CodeOf(client->Open(seconds(60))), "ok");
  client->Close();
  EXPECT_EQ(CodeOf(client->Open()), "closed");
}

TEST_F(ClientPromises, APolicyHasOneReplicaByDefault) {
  ASSERT_TRUE(Ok(a_->CreateDataNode("127.0.0.1:1", "127.0.0.1:2")));
  ASSERT_TRUE(Ok(a_->CreateDataNode("127.0.0.1:3", "127.0.0.1:4")));
  EXPECT_EQ(a_->CreateDatabase("db")->view.FindRetentionPolicy("").replica_n(), 2U);
  EXPECT_EQ(a_->CreateRetentionPolicy("db", week_, false)->view.replica_n(), 1U);
  EXPECT_EQ(CodeOf(a_->CreateRetentionPolicy("db", {}, false)), "exists");
}

TEST_F(ClientPromises, ADropInAnUnknownDatabaseSucceeds) {
  EXPECT_TRUE(Ok(a_->DropRetentionPolicy("unknown", "week")));
  EXPECT_TRUE(Ok(a_->DropContinuousQuery("unknown", "query")));
}

TEST_F(ClientPromises, WithoutUsersOnlyTheFirstStatementIsChecked) {
  const StatementNeeds admin{"CREATE USER", {}, true};
  const StatementNeeds drop{"DROP DATABASE", {{true, "", Privilege::kAll}}, false};
  EXPECT_EQ(CodeOf(AuthorizeQuery(Truth(), {}, {admin, drop}, "")), "ok");
  EXPECT_EQ(CodeOf(AuthorizeQuery(Truth(), {}, {drop, admin}, "")), "unauthorized");
}

TEST_F(ClientPromises, SetPrivilegeAndSetDataLeaveWhatAnAccountHas) {
  ASSERT_TRUE(Ok(a_->CreateDatabase("db")));
  for (const char* name : {"ann", "bob"}) ASSERT_TRUE(Ok(a_->CreateUser(name, "old", false)));
  const std::string saved = Truth().Encode();
  PostJson("/role", R"({"action":"create","role":{"name":"readers","users":["ann"],)"
                    R"("permissions":{"db":["ReadData"]}}})");
  EXPECT_EQ(CodeOf(a_->SetPrivilege("ann", "db", Privilege::kNone)), "rejected");
  ASSERT_TRUE(Ok(a_->SetPrivilege("ann", "db", Privilege::kWrite)));
  EXPECT_EQ(Truth().FindUser("ann").PrivilegeOn("db"), Privilege::kAll);

  for (const char* name : {"ann", "bob"}) ASSERT_TRUE(Ok(a_->UpdateUser(name, "new")));
  ASSERT_TRUE(Ok(a_->SetData(saved)));
  EXPECT_TRUE(Ok(a_->Authenticate("ann", "new")));
  EXPECT_TRUE(Ok(a_->Authenticate("bob", "old")));
  EXPECT_EQ(Truth().FindUser("ann").PrivilegeOn("db"), Privilege::kAll);
}

}  // namespace
}  // namespace almanac::testing
