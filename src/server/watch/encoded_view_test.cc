// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Layer: server/watch, test.
#include "server/watch/encoded_view.h"

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/os/thread.h"
#include "http/gzip.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "wire/data_codec.h"

namespace almanac::server {
namespace {

using ClusterPtr = std::shared_ptr<const model::Cluster>;

ClusterPtr Applied(const ClusterPtr& cluster, const model::Command& command) {
  return model::Apply(cluster, command, model::EntryContext{}).next;
}

ClusterPtr ClusterWithGroups(int groups) {
  ClusterPtr cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
  for (const model::Command& command :
       {model::Command(model::CreateDataNode{"d1", "d1"}),
        model::Command(model::CreateUser{"ann", "secret", true}),
        model::Command(
            model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, model::kHour, 1}})}) {
    cluster = Applied(cluster, command);
  }
  for (int i = 0; i < groups; ++i) {
    cluster = Applied(cluster, model::CreateShardGroup{"db", "rp", i * model::kHour});
  }
  return cluster;
}

std::string Unpacked(const Rope& gzip) {
  const auto plain = http::Gunzip(gzip.ToString(), std::size_t{1} << 30);
  return plain ? *plain : "no gzip stream";
}

TEST(EncodedView, GivesAllWhoAskTheSameBytes) {
  const ClusterPtr cluster = ClusterWithGroups(500);
  EncodedView view(Hashes::kShown);
  const Rope plain = view.Plain(cluster);
  EXPECT_EQ(plain.ToString(), wire::EncodeData(*cluster));
  EXPECT_TRUE(view.Plain(cluster).IsSameAs(plain));
  const Rope packed = view.Gzip(cluster);
  EXPECT_EQ(Unpacked(packed), plain.ToString());
  EXPECT_TRUE(view.Gzip(cluster).IsSameAs(packed));
}

TEST(EncodedView, BlanksHashesAndNothingElse) {
  const ClusterPtr cluster = ClusterWithGroups(500);
  EncodedView blanked(Hashes::kBlanked);
  const auto state = wire::DecodeData(blanked.Plain(cluster).ToString());
  ASSERT_TRUE(state);
  EXPECT_EQ(state->users.Find("ann")->hash, "");
  EXPECT_TRUE(state->users.Find("ann")->admin);
  EXPECT_EQ(state->databases.digest(), cluster->public_state().databases.digest());
  EXPECT_EQ(Unpacked(blanked.Gzip(cluster)), blanked.Plain(cluster).ToString());
  // The other form has been left alone.
  EncodedView shown(Hashes::kShown);
  EXPECT_EQ(shown.Plain(cluster).ToString(), wire::EncodeData(*cluster));
}

// Another program may keep a secret there.
TEST(EncodedView, BlanksWhatIsUnknownOfUsers) {
  const ClusterPtr known = ClusterWithGroups(1);
  model::PublicState state = known->public_state();
  (void)state.users.Transform([](model::User user) {
    user.hash.clear();
    user.unknown_fields = std::string("\x2a\x01x");
    return std::optional(std::move(user));
  });
  const auto cluster = std::make_shared<const model::Cluster>(state, model::PrivateState{});
  const auto shown = [&](Hashes hashes) {
    const auto seen = wire::DecodeData(EncodedView(hashes).Plain(cluster).ToString());
    return seen && !seen->users.Find("ann")->unknown_fields.empty();
  };
  EXPECT_TRUE(shown(Hashes::kShown));
  EXPECT_FALSE(shown(Hashes::kBlanked));
}

// Whoever sends points to a subscriber may have to show it a token.
TEST(EncodedView, BlanksCredentialsInDestinations) {
  const std::string open = "http://host:9092";
  const ClusterPtr cluster = Applied(
      ClusterWithGroups(3), model::CreateSubscription{"sub",
                                                      "db",
                                                      "rp",
                                                      "ALL",
                                                      {"http://joe:token@host:9092",
                                                       "http://host:9092/x?u=joe&p=token", open}});
  EncodedView blanked(Hashes::kBlanked);
  const std::string bytes = blanked.Plain(cluster).ToString();
  EXPECT_EQ(bytes.find("token"), std::string::npos);
  const auto state = wire::DecodeData(bytes);
  ASSERT_TRUE(state);
  const auto* const policy = state->databases.Find("db")->retention_policies.Find("rp");
  EXPECT_EQ(policy->subscriptions.Find("sub")->destinations,
            (std::vector<std::string>{"http://...@host:9092", "http://host:9092/x?...", open}));
  EXPECT_EQ(policy->shard_groups.size(), 3U);
}

TEST(EncodedView, ServesManyThreadsWhileTheStateChanges) {
  constexpr int kChanges = 100;
  constexpr int kThreads = 4;
  std::vector<ClusterPtr> versions{ClusterWithGroups(300)};
  for (int i = 0; i < kChanges; ++i) {
    versions.push_back(
        Applied(versions.back(), model::SetAdminPrivilege{"ann", versions.size() % 2 == 0}));
  }
  EncodedView shown(Hashes::kShown);
  EncodedView blanked(Hashes::kBlanked);
  std::atomic<int> right{0};
  {
    std::vector<std::unique_ptr<Thread>> threads;
    for (int t = 0; t < kThreads; ++t) {
      threads.push_back(std::make_unique<Thread>("asks", [&] {
        for (const ClusterPtr& version : versions) {
          const std::string plain = shown.Plain(version).ToString();
          if (plain == wire::EncodeData(*version) && Unpacked(shown.Gzip(version)) == plain &&
              Unpacked(blanked.Gzip(version)) == blanked.Plain(version).ToString()) {
            right.fetch_add(1);
          }
        }
      }));
    }
  }
  EXPECT_EQ(right.load(), kThreads * (kChanges + 1));
}

}  // namespace
}  // namespace almanac::server
