// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A move keeps its upload through a short failure, and takes files, not values, from the replica
// that has the most.
#include "model/conditions/observation_commands.h"
#include "model/lookups.h"
#include "supervisor/jobs/driver/best_donor.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// The source, A, lacks 30 of the 100 points that C has.
ShardId ShardWithIncompleteSource(World& world) {
  const ShardId shard = world.AddShard({kA, kC}, 100);
  world.node(kA).copies[shard].points = PointSet::Range(31, 100);
  world.large_gap = 10;
  return shard;
}

void ExpectMovedWhole(World& world, JobId id, ShardId shard) {
  EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
  EXPECT_THAT(world.Owners(shard), ElementsAre(kB, kC));
  EXPECT_EQ(world.MissingPoints(), 0U);
  EXPECT_FALSE(Holds(world, kA, shard));
}

TEST(LongTransfers, AFinishedUploadOutlastsAFailureOfEitherNode) {
  for (const NodeId failing : {kA, kB}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      world.on_uploaded = [&] {
        if (world.uploads == 1) world.Crash(failing, seconds(3));
      };
      EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kDone);
      EXPECT_EQ(world.uploads, 1U);
      EXPECT_EQ(world.MissingPoints(), 0U);
    });
  }
}

TEST(LongTransfers, ATaskThatSendsFilesAgainIsNoLongerBlocked) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    AtStep(world, TaskStep::kCopy, [&] { world.Crash(kA, seconds(12)); });
    const JobId id = StartMove(world, shard);
    world.RunFor(seconds(11));
    EXPECT_TRUE(world.driver().IsBlocked(id));
    world.on_uploaded = [&] { EXPECT_FALSE(world.driver().IsBlocked(id)); };
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_EQ(world.uploads, 1U);
  });
}

TEST(LongTransfers, AReplicaThatIsKnownToBeCompleteSendsItsFiles) {
  InWorld([](World& world) {
    const ShardId shard = ShardWithIncompleteSource(world);
    world.Commit(model::RecordVerdicts{{{.shard = shard, .incomplete = {{kA, 30}}}}});
    ExpectMovedWhole(world, StartMove(world, shard), shard);
    EXPECT_EQ(world.uploads, 1U);
    EXPECT_EQ(world.merged_values, 0U);
  });
}

TEST(LongTransfers, ALargeGapInCatchUpStartsARefillThatKeepsWhatOnlyTheDestinationHas) {
  InWorld([](World& world) {
    const ShardId shard = ShardWithIncompleteSource(world);
    AtStep(world, TaskStep::kCatchUp, [&] {
      if (world.uploads == 1) world.node(kB).copies[shard].points.insert(999);
    });
    world.on_uploaded = [&] { EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kC)); };
    ExpectMovedWhole(world, StartMove(world, shard), shard);
    EXPECT_EQ(world.uploads, 2U);
    EXPECT_LT(world.merged_values, 5U);
    for (const NodeId node : {kB, kC})
      EXPECT_TRUE(world.node(node).copies[shard].points.contains(999));
  });
}

TEST(LongTransfers, ARefillOutlastsAChangeOfLeaderAtAnyStep) {
  for (int change = 1; change <= 9; ++change) {
    InWorld([&](World& world) {
      const ShardId shard = ShardWithIncompleteSource(world);
      int steps = 0;
      world.on_step = [&](const model::AdvanceTask&) {
        if (++steps == change) world.ChangeLeader();
      };
      ExpectMovedWhole(world, StartMove(world, shard), shard);
      EXPECT_EQ(world.merged_values, 0U) << change;
    });
  }
}

TEST(LongTransfers, ReplicasThatLackDifferentPartsNeedOneRefill) {
  InWorld([](World& world) {
    const ShardId shard = ShardWithIncompleteSource(world);
    world.node(kC).copies[shard].points = PointSet::Range(1, 70);
    ExpectMovedWhole(world, StartMove(world, shard), shard);
    EXPECT_EQ(world.uploads, 2U);
  });
}

TEST(LongTransfers, AFullDiskIsNamedOnlyOnEvidence) {
  for (const bool is_marked : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      world.node(kA).copies[shard].is_unflushed = true;
      world.Commit(model::NoteNode{kA, model::NodeCondition::kFull, is_marked});
      const JobId id = StartMove(world, shard);
      EXPECT_EQ(ResultOf(world, id), TaskResult::kRefused);
      EXPECT_EQ(TaskOf(world, id).detail.find("disk is full") != std::string::npos, is_marked);
    });
  }
}

TEST(BestDonor, TakesASizeOnlyAsAHint) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kC}, 1);
    CensusReport census = *world.TakeCensus();
    const auto best = [&](std::uint64_t megabytes_on_a, std::uint64_t megabytes_on_c) {
      for (DataNodeReport& node : census.nodes) {
        ShardListing listing = *node.listing;
        for (ListedCopy& copy : listing.copies) {
          copy.bytes = (node.node.id == kA ? megabytes_on_a : megabytes_on_c) << 20;
        }
        node.listing = std::make_shared<const ShardListing>(std::move(listing));
      }
      return BestDonor(world.cluster(), census, shard, kA);
    };
    EXPECT_EQ(best(69, 100), kC);
    EXPECT_EQ(best(90, 100), kA);
    world.Commit(model::RecordVerdicts{{{.shard = shard, .incomplete = {{kC, 5}}}}});
    EXPECT_EQ(best(69, 100), kA);
    world.Commit(model::RecordVerdicts{{{.shard = shard, .incomplete = {{kA, 500}, {kC, 5}}}}});
    EXPECT_EQ(best(100, 69), kC);
    const model::Shard& listed = model::FindShard(world.cluster(), shard).group->shards.at(0);
    world.Commit(model::RecordVerdicts{
        {{.shard = shard, .listings = census.HashOfListings(listed).value_or(0)}}});
    EXPECT_EQ(best(45, 100), kA) << "the copies are verified";
    world.Commit(model::RecordVerdicts{{{.shard = shard}}});
    EXPECT_EQ(best(45, 100), kC) << "they have changed since";
  });
}

TEST(BestDonor, ADonorThatRespondsWhileItCountsAsDownIsBehind) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kC}, 1);
    CensusReport census = *world.TakeCensus();
    EXPECT_FALSE(IsDonorBehind(world.cluster(), census, shard, kA, /*has_responded=*/true));
    for (DataNodeReport& node : census.nodes) {
      if (node.node.id == kA) node.state = DataNodeState::kDown;
    }
    EXPECT_TRUE(IsDonorBehind(world.cluster(), census, shard, kA, /*has_responded=*/true));
    EXPECT_FALSE(IsDonorBehind(world.cluster(), census, shard, kA, /*has_responded=*/false));
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
