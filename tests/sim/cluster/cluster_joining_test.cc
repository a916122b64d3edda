// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Servers with join lists: whatever happens to them, they end in one cluster, never in two.
//
// Layer: tests/sim.
#include <gtest/gtest.h>

#include "listed_servers.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr std::uint64_t kSeeds = 60;

TEST(ClusterJoining, StartedAtOnceTheyEndInOneCluster) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    ListedServers servers(seed, 2 + seed % 4);
    servers.StartAtOnce();
    ASSERT_TRUE(servers.RunUntil([&] { return servers.AreOne(); }, minutes(2)))
        << "seed " << seed << ": " << servers.Describe();
  }
}

TEST(ClusterJoining, WhoeverDiesMeanwhileTheyEndInOneCluster) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    ListedServers servers(seed, 3 + seed % 3);
    servers.StartAtOnce();
    Random& random = servers.world().random();
    servers.world().RunFor(milliseconds(3300 + random.Below(4500)));
    SimServer& victim = servers[random.Below(2)];
    victim.Crash(Loss::kAll);
    servers.world().RunFor(seconds(1 + random.Below(30)));
    victim.Start();
    ASSERT_TRUE(servers.RunUntil([&] { return servers.AreOne(true); }, minutes(4)))
        << "seed " << seed << ": " << servers.Describe();
  }
}

TEST(ClusterJoining, WhoLostItsDiskFoundsNothing) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    const std::uint64_t count = seed % 2 == 0 ? 3 : 5;
    ListedServers servers(seed, count);
    servers.StartAtOnce();
    ASSERT_TRUE(servers.RunUntil([&] { return servers.AreOne(); }, minutes(2)))
        << "seed " << seed << ": " << servers.Describe();
    // Of three the rest has no quorum, and no leader; it is the cluster all the same.
    for (const std::size_t lost : {0U, 1U}) servers[lost].LoseMachine();
    for (const std::size_t lost : {0U, 1U}) servers[lost].Start();
    servers.world().RunFor(minutes(2));
    for (const std::size_t lost : {0U, 1U}) {
      // Of five, the other three re-admit both.
      EXPECT_EQ(servers[lost].node_state(),
                count == 3 ? store::NodeState::kNew : store::NodeState::kMember)
          << "seed " << seed << ": " << servers.Describe();
    }
    EXPECT_TRUE(servers.world().violations().empty()) << servers.Describe();
  }
}

}  // namespace
}  // namespace almanac::testing::sim
