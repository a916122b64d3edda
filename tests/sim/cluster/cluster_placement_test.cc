// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who gets new shards while a data node is down (decision 0026).
//
// Layer: tests/sim.
#include <cstdint>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "served_clients.h"
#include "sim_announcer.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr Endpoint kClient = 101;
constexpr Endpoint kLive = 102;

TEST(ClusterPlacement, WhoWasNotHeardForAnHourGetsNoNewShards) {
  ServedClients world(1);
  world.servers.StartAtOnce();
  ASSERT_TRUE(world.servers.RunUntil([&] { return world.servers.AreOne(); }, minutes(2)));
  const auto client = world.OpenClient(kClient, nullptr);
  std::uint64_t live = 0;
  std::uint64_t dead = 0;
  world.Do([&] {
    live = client->CreateDataNode("live:8086", "live:8088").value()->id();
    dead = client->CreateDataNode("dead:8086", "dead:8088").value()->id();
    RetentionPolicySpec policy;
    policy.name = "rp";
    // This database is always spread, and has no minimum of replicas.
    EXPECT_TRUE(client->CreateDatabaseWithRetentionPolicy("_internal", policy));
  });
  const auto owners_at = [&](UnixNanos time) {
    std::set<std::uint64_t> owners;
    world.Do([&] {
      const auto group = client->CreateShardGroup("_internal", "rp", time);
      ASSERT_TRUE(group) << group.error().message;
      for (std::size_t i = 0; i < (*group)->shard_count(); ++i) {
        owners.insert((*group)->shard(i).owner(0));
      }
    });
    return owners;
  };
  SimAnnouncer announcer(world.servers.cluster(), "live:8088", kLive, world.servers.all());
  world.servers.world().RunFor(minutes(50));
  EXPECT_EQ(owners_at(0), (std::set{live, dead})) << "it may be restarting";
  world.servers.world().RunFor(minutes(15));
  EXPECT_EQ(owners_at(std::int64_t{400} * 24 * 3600 * 1'000'000'000), std::set{live});
  announcer.Close();
  world.Do([&] { client->Close(); });
  world.servers.world().RunFor(seconds(10));  // The announcer comes to its end.
}

}  // namespace
}  // namespace almanac::testing::sim
