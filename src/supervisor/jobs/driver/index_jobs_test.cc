// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How jobs and verification find and repair incomplete indexes in the simulated world.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/conditions/observations.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// A shard on node A in an earlier group of the database of `first`.
ShardId AddEarlierShard(World& world, ShardId first, int weeks) {
  const ShardId shard = world.cluster().public_state().max_shard_id.Next();
  world.Commit(model::CreateShardGroup{"db" + std::to_string(first.value()), "rp",
                                       Duration(hours(-168) * weeks).count()});
  for (const NodeId owner : world.Owners(shard)) {
    if (owner != kA) world.Commit(model::RemoveShardOwner{shard, owner});
  }
  const WallTime during_job{world.wall_now().unix_nanos + Duration(seconds(5)).count()};
  world.node(kA).copies[shard] = {.points = {1001, 1002, 1003}, .modified = during_job};
  return shard;
}

std::vector<model::IncompleteCopy> UnindexedOf(const World& world, ShardId shard) {
  const model::ShardVerdict* verdict = model::ObservationsOf(world.cluster()).verdicts.Find(shard);
  return verdict == nullptr ? std::vector<model::IncompleteCopy>() : verdict->unindexed;
}

TEST(IndexJobs, AComparisonFindsAndARepairRestoresTheIndexOfAnOnlyReplica) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kB}, 10);
    world.node(kB).copies[shard].unindexed = 4;
    const JobId compared = StartTask(world, {shard, TaskKind::kCompare});
    EXPECT_EQ(ResultOf(world, compared), TaskResult::kDiffers);
    EXPECT_THAT(TaskOf(world, compared).detail, HasSubstr("4 series on data2:8088"));
    EXPECT_THAT(TaskOf(world, compared).detail, HasSubstr("`entropy repair 1`"));
    for (const TaskKind kind : {TaskKind::kRepair, TaskKind::kCompare}) {
      EXPECT_EQ(ResultOf(world, StartTask(world, {shard, kind})), TaskResult::kDone);
    }
    EXPECT_EQ(world.node(kB).copies[shard].unindexed, 0U);
  });
}

TEST(IndexJobs, AJobRepairsTheIndexesOfItsSourceOnceAfterItsLastDeletion) {
  InWorld([](World& world) {
    const ShardId first = world.AddShard({kA}, 10);
    const ShardId second = AddEarlierShard(world, first, 2);
    const ShardId staying = AddEarlierShard(world, first, 1);
    world.AddShard({kA}, 10);  // Of another database.
    world.on_step = [&](const model::AdvanceTask& step) {
      if (step.to == TaskStep::kDelete) world.node(kA).copies[staying].unindexed = 2;
    };
    const model::StartJob job{
        .tasks = {{first, TaskKind::kMove, kA, kB}, {second, TaskKind::kMove, kA, kC}}};
    const JobId id(world.Commit(job).value);
    world.RunFor(std::chrono::minutes(2));
    EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
    EXPECT_EQ(world.node(kA).copies[staying].unindexed, 0U);
    EXPECT_EQ(world.index_checks, 1U);
  });
}

TEST(IndexJobs, AMoveEndsWithAFindingIfItCannotRepairAnIndex) {
  InWorld([](World& world) {
    const ShardId moved = world.AddShard({kA}, 10);
    world.unmergeable.insert(AddEarlierShard(world, moved, 1));
    const JobId id = StartMove(world, moved);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDiffers);
    EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("`entropy repair 2`"));
    EXPECT_FALSE(Holds(world, kA, moved));
  });
}

TEST(IndexJobs, VerificationFindsAnIndexThatWasEmptiedOrRebuiltDuringARestart) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.Verify(false);
    world.RunFor(std::chrono::minutes(3));
    for (const std::uint64_t unindexed : {10U, 0U}) {
      world.node(kB).copies[shard].unindexed = unindexed;
      world.Crash(kB, seconds(1));
      world.RunFor(std::chrono::minutes(4));
      EXPECT_EQ(UnindexedOf(world, shard).size(), unindexed == 0 ? 0U : 1U);
      const std::uint64_t checks = world.index_checks;
      world.RunFor(std::chrono::minutes(10));
      EXPECT_EQ(world.index_checks, checks);
    }
  });
}

TEST(IndexJobs, AutoRepairRestoresAnIndexAndEndsTheFinding) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.node(kA).copies[shard].unindexed = 3;
    world.Verify(true);
    world.RunFor(std::chrono::minutes(8));
    EXPECT_EQ(world.node(kA).copies[shard].unindexed, 0U);
    EXPECT_TRUE(UnindexedOf(world, shard).empty());
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
