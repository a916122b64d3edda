// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whom a client shows its credentials: those whom it was told of, and the members of the group as
// its servers name them, never whom somebody has listed in the metadata.
//
// Layer: client.
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"

namespace almanac::client {
namespace {

constexpr std::chrono::milliseconds kSoon{200};
const std::string kEvil = "evil:80";

/// A client of the cluster's own kind that was told of one server.
MetaClientOptions NodeOptions() {
  MetaClientOptions options = TestOptions();
  options.servers = {FakeService::AddressOf(1)};
  options.auth.internal_shared_secret = "secret";
  return options;
}

/// As anybody can who may order commands.
void ListEvil(FakeService& service) {
  (void)service.Apply(model::CreateMetaNode{kEvil, "evil:81", 5});
}

TEST(Credentials, GoToMembersOnly) {
  FakeService service;
  ListEvil(service);
  const auto client = MakeClient(service, NodeOptions());
  ASSERT_TRUE(client->Open());
  EXPECT_EQ(client->metadata().meta_node_count(), 4U);
  EXPECT_EQ(client->meta_servers(), (std::vector<std::string>{"m1:8091", "m2:8091", "m3:8091"}));
  // Whoever of them leads, and whoever has died.
  for (int leader = 1; leader <= FakeService::kServers; ++leader) {
    service.SetLeader(leader);
    EXPECT_TRUE(client->DropDatabase("a"));
    EXPECT_TRUE(client->ReadConsistent());
    EXPECT_TRUE(client->Status());
  }
  service.SetDown(FakeService::AddressOf(1), true);
  EXPECT_TRUE(client->CreateDatabase("b"));
  for (int server = 1; server <= FakeService::kServers; ++server) {
    const std::string address = FakeService::AddressOf(server);
    EXPECT_TRUE(Eventually([&] {
      (void)client->Status();
      return !service.authorizations(address).empty();
    })) << address;
  }
  EXPECT_EQ(service.requests_to(kEvil), 0);
}

TEST(Credentials, FollowNoRedirectToAListedNodeThatIsNoMember) {
  FakeService service;
  ListEvil(service);
  const auto client = MakeClient(service, NodeOptions());
  ASSERT_TRUE(client->Open());
  service.SetOverride(
      [](const std::string&,
         const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!request.url.ends_with("/execute")) return std::nullopt;
        http::ClientResponse response;
        response.status = 307;
        response.headers.Set("Location", "http://" + kEvil + "/execute");
        return response;
      });
  const auto dropped = client->DropDatabase("a", kSoon);
  ASSERT_FALSE(dropped);
  EXPECT_NE(dropped.error().message.find("evil:80, which is not a member of the cluster"),
            std::string::npos)
      << dropped.error().message;
  EXPECT_EQ(service.requests_to(kEvil), 0);
}

TEST(Credentials, AreNotSavedForAListedNode) {
  FakeService service;
  ListEvil(service);
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = NodeOptions();
  options.directory = "/state";
  const auto client = MakeClient(service, options, files);
  ASSERT_TRUE(client->Open());
  client->Close();
  EXPECT_EQ(files->Contents("/state/client.json"),
            "{\"MetaServers\":[\"m1:8091\",\"m2:8091\",\"m3:8091\"]}\n");
}

TEST(Credentials, FollowTheListOfServersOfAnotherMake) {
  FakeService foreign;
  foreign.SetForeign(true);
  const auto client = MakeClient(foreign, NodeOptions());
  ASSERT_TRUE(client->Open());
  EXPECT_EQ(client->meta_servers().size(), 3U);
  foreign.SetLeader(3);
  EXPECT_TRUE(client->CreateDatabase("a"));
}

TEST(Credentials, GoToNoMembersOfAnotherGroup) {
  FakeService service;
  SnapshotCell cell;
  ServerList servers(cell, {"told:1"});
  model::GroupId ours{};
  ours.fill(7);
  model::GroupId other{};
  other.fill(9);
  servers.LearnMembers(ours, "m1:8091");
  servers.LearnMembers(model::GroupId{}, "none:1");
  EXPECT_FALSE(servers.Knows("m1:8091"));  // Nothing is taken from that group yet.
  (void)cell.Install(service.cluster(), std::chrono::steady_clock::now(), true);
  EXPECT_TRUE(servers.Knows("m1:8091"));
  servers.LearnMembers(other, "other:8091");
  EXPECT_FALSE(servers.Knows("other:8091"));
  servers.LearnMembers(ours, ",m2:8091,, no address,http://m4:8091,m2:8091,");
  EXPECT_EQ(servers.Members(), std::vector<std::string>{"m2:8091"});
  servers.LearnMembers(ours, "");
  EXPECT_EQ(servers.Members(), std::vector<std::string>{"m2:8091"});
  EXPECT_TRUE(servers.Knows("told:1"));
}

// Servers show users the metadata without the hashes of passwords.
TEST(Credentials, AUserTakesNobodysPasswordAway) {
  FakeService service;
  (void)service.Apply(model::CreateUser{"ann", "", true});
  MetaClientOptions options = TestOptions();
  options.auth.username = "ann";
  options.auth.password = "secret";
  const auto client = MakeClient(service, options);
  ASSERT_TRUE(client->Open());
  const auto set = client->SetData(client->metadata().Encode());
  ASSERT_FALSE(set);
  EXPECT_EQ(set.error().code, ClientErrorCode::kInvalid);
  EXPECT_EQ(service.requests("/execute"), 0);
  const auto known = client->Authenticate("ann", "secret");
  ASSERT_FALSE(known);
  EXPECT_NE(known.error().message.find("internal-shared-secret"), std::string::npos);
}

}  // namespace
}  // namespace almanac::client
