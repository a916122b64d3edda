// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Servers that restart on empty disks. The history reports a second cluster, a reused raft id or
// replicas that differ as a violation.
//
// Layer: tests/sim.
#include <string>

#include <gtest/gtest.h>

#include "served_clients.h"

namespace almanac::testing::sim {
namespace {

bool IsReadmitted(const SimServer& server) {
  return server.node_state() == store::NodeState::kMember &&
         server.standing() == server::Standing::kSettled;
}

/// Interrupts a re-admission of `returning` at a random moment.
void Disturb(ListedServers& servers, SimServer& returning) {
  Random& random = servers.world().random();
  servers.world().RunFor(std::chrono::milliseconds(random.Below(2500)));
  SimServer& victim = servers[random.Below(servers.size())];
  if (&victim == &returning && random.Chance(0.5)) {
    victim.LoseMachine();
  } else {
    victim.Crash(Loss::kTorn);
  }
  servers.world().RunFor(std::chrono::milliseconds(random.Below(3000)));
  victim.Start();
}

TEST(ClusterReadmission, InterruptedRolloutsLoseNothing) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ServedClients world(seed);
    ListedServers& servers = world.servers;
    servers.StartAtOnce();
    ASSERT_TRUE(servers.RunUntil([&] { return servers.AreOne(); }, std::chrono::minutes(2)));
    const auto client = world.OpenClient(101, nullptr);
    const auto listed = servers[0].state()->public_state().meta_nodes->nodes;
    for (std::size_t turn = 0; turn < 6 && !HasFailure(); ++turn) {
      world.Do([&] {
        EXPECT_TRUE(client->CreateDatabase("d" + std::to_string(turn), std::chrono::seconds(60)));
      });
      SimServer& server = servers[turn % servers.size()];
      server.LoseMachine();
      server.Start();
      if (seed % 3 != 0) Disturb(servers, server);
      // As an orchestrator does, go on as soon as /ping would succeed.
      EXPECT_TRUE(servers.RunUntil([&] { return server.standing() == server::Standing::kSettled; },
                                   std::chrono::seconds(30)));
      EXPECT_TRUE(IsReadmitted(server)) << servers.Describe();
    }
    const auto newest = servers.cluster().history.newest();
    EXPECT_EQ(newest->public_state().meta_nodes->nodes.size(), listed.size());
    EXPECT_EQ(newest->public_state().max_node_id, listed.back().id);
    world.Do([&] {
      const auto now = client->ReadConsistent(std::chrono::seconds(60));
      EXPECT_TRUE(now);
      for (int turn = 0; now && turn < 6; ++turn)
        EXPECT_TRUE(now->FindDatabase("d" + std::to_string(turn)));
      client->Close();
    });
  }
}

TEST(ClusterReadmission, ASupersededDiskIsRefusedAndKept) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ListedServers servers(seed, 3);
    servers.StartAtOnce();
    ASSERT_TRUE(servers.RunUntil([&] { return servers.AreOne(); }, std::chrono::minutes(2)));
    servers.world().RunFor(std::chrono::seconds(2));
    SimServer& server = servers[seed % 3];
    server.LoseMachine();
    server.Start();
    ASSERT_TRUE(servers.RunUntil([&] { return IsReadmitted(server); }, std::chrono::minutes(1)));
    server.SwapInPreviousDisk();
    server.Start();
    servers.world().RunFor(std::chrono::minutes(1));
    EXPECT_EQ(server.standing(), server::Standing::kSuperseded);
    EXPECT_TRUE(server.HasRaftState());
    server.SwapInPreviousDisk();
    server.Start();
    EXPECT_TRUE(servers.RunUntil([&] { return IsReadmitted(server); }, std::chrono::minutes(1)))
        << servers.Describe();
  }
}

}  // namespace
}  // namespace almanac::testing::sim
