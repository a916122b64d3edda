// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When shards are compared, in the simulated world.
#include <set>
#include <string>
#include <vector>

#include "model/conditions/observations.h"
#include "testing/kits/verification_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

VerificationBacklog BacklogOf(World& world) {
  return world.verifier().backlog().value_or(VerificationBacklog{.shards = 999'999});
}

std::set<std::string> ReasonCodesOf(World& world) {
  ClusterFacts facts = FactsOf(world);
  facts.verifies = true;
  const ClusterStatus status = AssessCluster(facts);
  std::set<std::string> codes;
  for (const HealthReason& reason : status.reasons) codes.insert(reason.code);
  return codes;
}

TEST(VerificationSchedule, AnHourOfWritesWithRestartsAddsNoFile) {
  for (const Duration between : {Duration(seconds(2)), Duration(minutes(1))}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddReplicated({kA, kB}, 0);
      world.Verify(false);
      WriteFor(world, shard, minutes(2), between);
      for (const NodeId node : {kA, kB, kC}) {
        world.Crash(node, minutes(3));
        WriteFor(world, shard, minutes(10), between);
        world.ChangeLeader();
      }
      const std::uint64_t readings = world.readings;
      WriteFor(world, shard, minutes(90), between);
      EXPECT_LE(world.readings - readings, 3 * (1 + minutes(90) / kActivityInterval))
          << "only the census makes periodic calls";
      EXPECT_EQ(world.comparisons, 0U);
      EXPECT_EQ(BacklogOf(world).busy, 1U);
      EXPECT_EQ(BacklogOf(world).verified_percent(), 100U);
      world.RunFor(minutes(12));
      EXPECT_TRUE(IsAllVerified(world));
      EXPECT_EQ(world.forced_flushes, 0U);
    });
  }
}

TEST(VerificationSchedule, WithoutStatisticsItWaitsForTheNodesUsualFlush) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.node(kB).hides_queues = true;
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.RunFor(minutes(12));
    EXPECT_EQ(TallyOf(world).verified, 1U);
    EXPECT_EQ(world.forced_flushes, 0U);
  });
}

TEST(VerificationSchedule, AnExplicitIntervalAlsoComparesAShardThatTakesWrites) {
  for (const Duration between : {Duration(seconds(2)), Duration(minutes(1))}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddReplicated({kA, kB}, 1000);
      world.Verify(false, hours(1));
      WriteFor(world, shard, minutes(50), between);
      const std::uint64_t early = world.comparisons;
      EXPECT_EQ(early, between < seconds(10) ? 0U : 2U) << "only the first flush is harmless";
      WriteFor(world, shard, hours(2), between);
      EXPECT_THAT(world.comparisons - early,
                  ::testing::AllOf(::testing::Ge(4U), ::testing::Le(8U)));
      EXPECT_EQ(StatusOf(world).verdict, Severity::kOk);
      const std::uint64_t late = world.comparisons;
      world.RunFor(minutes(9));
      EXPECT_EQ(world.comparisons, late) << "the nodes have not flushed it yet";
      world.RunFor(minutes(2));
      EXPECT_TRUE(IsAllVerified(world));
    });
  }
}

TEST(VerificationSchedule, BusyShardsStarveNoOthersAndGetHalfOfTheTime) {
  InWorld([](World& world) {
    const std::vector<ShardId> busy = {world.AddReplicated({kA, kB}, 1000),
                                       world.AddReplicated({kA, kB}, 1000),
                                       world.AddReplicated({kA, kB}, 1000)};
    for (int i = 0; i < 5; ++i) world.AddReplicated({kA, kB}, 10);
    world.comparison_time = seconds(30);  // Of each direction.
    world.Verify(false, minutes(1));
    const auto write_for = [&](Duration time) {
      for (const Instant end = world.now() + time; world.now() < end;) {
        for (const ShardId shard : busy) world.Write(shard, Duration::zero());
        world.RunFor(milliseconds(50));
      }
    };
    write_for(minutes(12));
    EXPECT_EQ(TallyOf(world).verified, 5U);
    const std::uint64_t before = world.comparisons;
    const WallTime since = world.wall_now();
    write_for(minutes(8));
    EXPECT_THAT(world.comparisons - before, ::testing::AllOf(::testing::Ge(6U), ::testing::Le(8U)));
    for (const ShardId shard : busy) {
      const model::ShardVerdict* verdict =
          model::ObservationsOf(world.cluster()).verdicts.Find(shard);
      ASSERT_NE(verdict, nullptr);
      EXPECT_GT(verdict->compared_at, since.unix_nanos) << "they take turns";
    }
  });
}

TEST(VerificationSchedule, TheBacklogShrinksAsItPredicts) {
  InWorld([](World& world) {
    for (int i = 0; i < 20; ++i) world.AddReplicated({kA, kB}, 10);
    const ShardId busy = world.AddReplicated({kA, kB}, 1000);
    world.comparison_time = seconds(15);
    world.Verify(false);
    EXPECT_EQ(world.verifier().backlog().has_value(), false);
    WriteFor(world, busy, minutes(5));
    const VerificationBacklog half = BacklogOf(world);
    EXPECT_EQ(half.at_rest, 20U);
    EXPECT_EQ(half.busy, 1U);
    EXPECT_EQ(half.shards + half.verified_at_rest, 20U);
    EXPECT_EQ(half.bytes, half.shards * 2 * 10 * 32) << "two copies of 10 points of 32 bytes";
    EXPECT_GT(half.longest_wait, minutes(4));
    EXPECT_GT(half.time_left, minutes(4));
    EXPECT_LT(half.time_left, minutes(7));
    WriteFor(world, busy, minutes(7));
    EXPECT_EQ(BacklogOf(world).shards, 0U);
    EXPECT_EQ(BacklogOf(world).verified_at_rest, 20U);
    EXPECT_EQ(BacklogOf(world).verified_percent(), 100U);
  });
}

TEST(VerificationSchedule, AVerdictWithoutDigestsIsRenewedOnceAfterAllOtherWork) {
  InWorld([](World& world) {
    const auto count_digests = [&] {
      std::size_t count = 0;
      model::ObservationsOf(world.cluster())
          .verdicts.ForEach(
              [&](ShardId, const model::ShardVerdict& of) { count += of.copies.size(); });
      return count;
    };
    for (int i = 0; i < 20; ++i) world.AddReplicated({kA, kB}, 10);
    world.Verify(false);
    world.RunFor(minutes(15));
    ASSERT_EQ(count_digests(), 40U);
    model::RecordVerdicts old;
    model::ObservationsOf(world.cluster())
        .verdicts.ForEach([&](ShardId, const model::ShardVerdict& of) {
          old.verdicts.emplace_back(of).copies.clear();
        });
    world.Commit(old);
    const std::uint64_t before = world.comparisons;
    world.comparison_time = seconds(30);
    world.RunFor(minutes(3));
    EXPECT_TRUE(IsAllVerified(world));
    EXPECT_EQ(BacklogOf(world).shards, 0U);
    EXPECT_EQ(BacklogOf(world).verified_percent(), 100U);
    world.AddReplicated({kA, kB}, 10);
    world.RunFor(minutes(6));
    EXPECT_EQ(TallyOf(world).verified, 21U) << "the new shard goes first";
    EXPECT_LT(count_digests(), 30U);
    world.RunFor(minutes(20));
    world.ChangeLeader();
    world.RunFor(minutes(10));
    EXPECT_EQ(count_digests(), 42U);
    EXPECT_EQ(world.comparisons - before, 42U) << "each shard once, in both directions";
  });
}

TEST(VerificationSchedule, DroppedHandoffIsRememberedUntilItsShardIsCompared) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 1000);
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.node(kC).queues[{kB, shard}] = {.counters = {.dropped = 1}, .is_kept = true};
    WriteFor(world, shard, seconds(65));  // The old leader has no round in its last moments.
    world.node(kC).queues.clear();
    world.ChangeLeader();
    EXPECT_EQ(world.comparisons, 0U);
    EXPECT_EQ(StatusOf(world).reasons.at(0).code, "handoff-dropped");
    WriteFor(world, shard, minutes(5));
    EXPECT_EQ(world.comparisons, 2U);
    EXPECT_EQ(StatusOf(world).verdict, Severity::kOk);
  });
}

TEST(VerificationSchedule, MissedWritesAreReportedUntilTheirShardIsCompared) {
  for (const bool loses_points : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddReplicated({kA, kB}, 100'000);
      world.Verify(false);
      world.RunFor(minutes(3));
      ASSERT_TRUE(IsAllVerified(world));
      const std::uint64_t before = world.comparisons;
      world.node(kB).is_full = true;
      for (int i = 0; i < 240; ++i, world.RunFor(milliseconds(500))) {
        // A node queues nothing for its own copy.
        world.Write(world.node(loses_points ? kB : kA), shard);
      }
      EXPECT_EQ(world.comparisons, before) << "the copy cannot be flushed";
      world.node(kB).is_full = world.node(kB).copies[shard].is_unflushed = false;
      world.Crash(kB, seconds(1));
      world.RunFor(seconds(2));
      EXPECT_TRUE(ReasonCodesOf(world).contains("data-node-writes-missed"));
      WriteFor(world, shard, minutes(3));
      const std::set<std::string> codes = ReasonCodesOf(world);
      EXPECT_FALSE(codes.contains("data-node-writes-missed"));
      EXPECT_EQ(codes.contains("replicas-incomplete"), loses_points);
      EXPECT_EQ(codes.empty(), !loses_points);
    });
  }
}

}  // namespace
}  // namespace almanac::supervisor::job_test
