// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_turns.h"

#include <gtest/gtest.h>

#include <random>
#include <vector>

#include "testing/coverage.h"
#include "testing/kits/downsampling_world.h"

namespace almanac::server {
namespace {

using namespace std::chrono_literals;

constexpr NodeId kFirstNode{1};
constexpr NodeId kSecondNode{2};
constexpr unsigned kTurnSeeds = 300;

TEST(QuerierTurns, NodesThatTakeTurnsGoOnWhenShardsExpire) {
  for (const Duration resample_for : {0h, 2h}) {
    for (const Duration lag : {900s, 1500s}) {
      DownsamplingWorld world(
          {.first_requests = {10min, 10min + lag}, .resample_for = resample_for});
      for (int step = 0; step < 200; ++step) {
        world.Run(7min);
        if (step > 20) world.ChangeLeader();
        ASSERT_TRUE(world.unsafe().empty()) << "step " << step;
      }
      EXPECT_EQ(world.CountMissing(), 0);
      EXPECT_GT(std::min(world.runs(kFirstNode), world.runs(kSecondNode)), 40);
      EXPECT_LE(world.events, 1) << "only for the second node's first run";
    }
  }
}

TEST(QuerierTurns, AQueryThatResamplesAllPointsGoesOn) {
  DownsamplingWorld world({.first_requests = {0min, 1min},
                           .run_interval = 5min,
                           .resample_for = 2h,
                           .expiry_delay = 2min});
  world.Run(24h);
  EXPECT_TRUE(world.unsafe().empty());
}

TEST(QuerierTurns, AShardMayExpireDuringALongRun) {
  DownsamplingWorld world({.first_requests = {100ms, 600ms},
                           .run_interval = 1s,
                           .interval = 1h,
                           .resample_for = 2h,
                           .expiry_delay = 2min});
  world.run_time = 4min;
  world.Run(5h);
  EXPECT_TRUE(world.unsafe().empty());
  EXPECT_EQ(world.runs(kSecondNode), 0);
}

TEST(QuerierTurns, OneLongGapIsNoPaceAndAskingIsNotRunning) {
  for (const int runs : {1, 2, 10}) {
    DownsamplingWorld world({.first_requests = {10min}, .run_interval = 2min});
    world.Run(9min + runs * 2min);
    world.LoseRequests(kFirstNode, 120);
    for (int hour = 0; hour < 8; ++hour) {
      world.Run(1h);
      EXPECT_EQ(world.runs(kFirstNode), runs);
      world.ChangeLeader();
    }
    world.Run(5min);
    EXPECT_EQ(world.unsafe(), std::vector{kFirstNode});
  }
}

TEST(QuerierTurns, ADroppedShardMakesARegularNodeUnsafe) {
  DownsamplingWorld world({.first_requests = {10min}, .resample_for = 2h});
  world.Run(5h + 8min);
  EXPECT_TRUE(world.unsafe().empty());
  world.DropShard(2h);
  world.Run(2h);
  EXPECT_EQ(world.unsafe(), std::vector{kFirstNode});
  EXPECT_EQ(world.runs(kFirstNode), 10);
}

TEST(QuerierTurns, ADeadHolderIsReplacedAtTheNextRequest) {
  for (const bool has_crashed : {false, true}) {
    DownsamplingWorld world({.first_requests = {0min, 29min}});
    world.Run(65min);
    ASSERT_EQ(world.runs(kSecondNode), 0) << "its lease would cover the first node's turn";
    has_crashed ? world.Restart(kFirstNode, 9h) : world.Freeze(kFirstNode, 9h);
    world.Run(25min);
    EXPECT_EQ(world.runs(kSecondNode), 1);
  }
}

TEST(QuerierTurns, AStopBetweenTwoRareRunsIsNotHarmless) {
  DownsamplingWorld world({.first_requests = {0min, 15min, 16min}});
  world.Run(88min);
  for (int leader = 0; leader < 2; ++leader) {
    const QuerierSituation at = world.Situation();
    for (const auto& [node, ran] : {std::pair(kFirstNode, 60min), std::pair(kSecondNode, 75min)}) {
      EXPECT_EQ(world.rule.CheckStop(at, node), QuerierStop::kBetweenRuns);
      EXPECT_EQ(world.rule.StartOfGap(at, node).unix_nanos,
                (DownsamplingWorld::kStart + ran).count());
    }
    EXPECT_EQ(world.rule.CheckStop(at, NodeId(3)), QuerierStop::kHarmless);
    EXPECT_TRUE(world.rule.ExpectsRun(at));
    world.ChangeLeader();
  }
}

Duration DrawBelow(std::mt19937_64& random, Duration limit) {
  return Duration(random() % static_cast<std::uint64_t>(limit.count()));
}

DownsamplingWorld::Settings DrawSettings(std::mt19937_64& random) {
  const auto pick = [&](const std::vector<Duration>& values) {
    return values[random() % values.size()];
  };
  DownsamplingWorld::Settings settings;
  settings.run_interval = pick(
      {1s, 10s, 45s, 1min, 2min, 5min, 11min, 12min, 30min, 1h, 1s + DrawBelow(random, 1h - 1s)});
  settings.lease = pick({5s, 1min, 1min, 10min});
  settings.interval = pick({1min, 10min, 1h});
  settings.resample_every = pick({0s, 0s, settings.interval / 2, 2 * settings.interval});
  // With a shorter retention, points could expire before any run is due.
  settings.retention =
      pick({0h, 0h, 1h, 4h}) +
      std::chrono::ceil<std::chrono::hours>(settings.run_interval * 5 / 2 +
                                            std::max(settings.interval, settings.resample_every));
  settings.resample_for = pick({0s, 2 * settings.interval, settings.retention, settings.retention});
  settings.expiry_delay = DrawBelow(random, pick({settings.run_interval, 30min}));
  settings.first_requests.resize(1 + random() % 4);
  for (Duration& first : settings.first_requests) first = DrawBelow(random, settings.run_interval);
  return settings;
}

TEST(QuerierTurns, WithoutFaultsEveryIntervalIsComputedAtAnyPace) {
  testing::Coverage coverage;
  for (unsigned seed = 0; seed < kTurnSeeds; ++seed) {
    std::mt19937_64 random(seed);
    const DownsamplingWorld::Settings settings = DrawSettings(random);
    DownsamplingWorld world(settings);
    const Duration step = std::min<Duration>(settings.retention, 500 * settings.run_interval);
    for (int count = 0; count < 10; ++count) {
      world.run_time = DrawBelow(random, settings.run_interval / 10);
      world.Run(step + DrawBelow(random, step));
      if (count > 0 && random() % 2 == 0) {
        world.ChangeLeader();
        ++coverage["change of leader"];
      }
      ASSERT_FALSE(world.rule.FindUnsafe(world.Situation()).stopped_since) << "seed " << seed;
    }
    world.run_time = settings.run_interval / 10;
    ASSERT_EQ(world.CountMissing(), 0) << "seed " << seed;
    for (const auto& [kind, count] : world.coverage) coverage[kind] += count;
  }
  EXPECT_EQ(testing::ReportUnreached(coverage, {"run", "expired shard", "change of leader"}), "");
}

TEST(QuerierTurns, ANodeThatHasMissedARunOverwritesNoResultAtAnyPace) {
  testing::Coverage coverage;
  for (unsigned seed = 0; seed < kTurnSeeds; ++seed) {
    std::mt19937_64 random(seed);
    const DownsamplingWorld::Settings settings = DrawSettings(random);
    DownsamplingWorld world(settings);
    world.run_time = DrawBelow(random, settings.run_interval / 10);
    const Duration step = std::min<Duration>(settings.retention, 300 * settings.run_interval);
    for (int count = 0; count < 20; ++count) {
      const NodeId id(1 + random() % settings.first_requests.size());
      const Duration time =
          DrawBelow(random, random() % 2 == 0 ? 2 * settings.run_interval : 3 * step);
      QuerierNode& seen = world.facts.nodes[id];
      const auto dice = seen.is_absent() ? 0 : random() % 8;
      if (dice == 0) world.ChangeLeader();
      if (dice == 1) world.DropShard(DrawBelow(random, settings.retention));
      if (dice == 2) world.Restart(id, time);
      if (dice == 3 || dice == 4) world.Freeze(id, time);
      if (dice == 5) seen.is_in_maintenance = !seen.is_in_maintenance;
      if (dice == 6) seen.state = QuerierState::kReturning;
      world.Run(DrawBelow(random, step));
      if (dice == 6) seen.state = QuerierState::kSound;
      coverage["change of leader"] += dice == 0 ? 1U : 0U;
      coverage["maintenance"] += dice == 5 && seen.is_in_maintenance ? 1U : 0U;
      coverage["catch-up"] += dice == 6 ? 1U : 0U;
    }
    ASSERT_EQ(world.overwritten, 0) << "seed " << seed;
    coverage["seed with an unsafe node"] += world.unsafe().empty() ? 0U : 1U;
    for (const auto& [kind, count] : world.coverage) coverage[kind] += count;
  }
  EXPECT_EQ(
      testing::ReportUnreached(coverage, {"run", "expired shard", "dropped shard", "restart",
                                          "freeze", "change of leader", "maintenance", "catch-up",
                                          "refusal after a drop", "refusal after an expiry"}),
      "");
  EXPECT_GT(coverage["seed with an unsafe node"], kTurnSeeds / 10) << "the faults must matter";
}

}  // namespace
}  // namespace almanac::server
