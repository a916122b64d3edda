// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A conflict that a job has found, and the verdicts before and after it.
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "supervisor/census/job_history.h"
#include "testing/kits/verification_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// The world's points have no values, so this commits the result that a comparison would have.
void FindConflict(World& world, ShardId shard) {
  const model::StartJob start{.kind = model::JobKind::kCompare,
                              .tasks = {{shard, TaskKind::kCompare}}};
  world.Commit(model::AdvanceTask{.job = JobId(world.Commit(start).value),
                                  .to = TaskStep::kFinished,
                                  .result = TaskResult::kDiffers,
                                  .differing_values = 1});
}

TEST(Verification, AConflictThatAJobFindsDoesNotEraseAnIncompleteReplica) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.node(kB).copies.at(shard).points.erase(1);
    world.Verify(false);
    world.RunFor(minutes(2));
    ASSERT_EQ(TallyOf(world).incomplete, 1U);
    FindConflict(world, shard);
    for (int step = 0; step < 600; ++step) {
      ASSERT_EQ(TallyOf(world).incomplete, 1U) << "after " << step * 100 << " ms";
      world.RunFor(milliseconds(100));
    }
    EXPECT_THAT(ShardsLeftInConflict(world.cluster()), ElementsAre(shard));
  });
}

TEST(Verification, OnlyAVerdictThatCountsConflictsReplacesTheFindingOfAJob) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    FindConflict(world, shard);
    const auto is_in_conflict_after = [&](model::ShardVerdict verdict) {
      verdict.shard = shard;
      verdict.compared_at = model::JobsOf(world.cluster()).jobs.back()->advanced_at + 1;
      verdict.disks_as_of = model::DisksAsOf(world.cluster());
      world.Commit(model::RecordVerdicts{.verdicts = {verdict}});
      EXPECT_NE(model::ObservationsOf(world.cluster()).verdicts.Find(shard), nullptr);
      return ShardsLeftInConflict(world.cluster()).contains(shard);
    };
    EXPECT_TRUE(is_in_conflict_after({.listings = 1, .problem = "a block is damaged"}));
    EXPECT_TRUE(is_in_conflict_after({.listings = 0, .incomplete = {{kB, 1}}})) << "a queue";
    EXPECT_FALSE(is_in_conflict_after({.listings = 1, .incomplete = {{kB, 1}}}));
    EXPECT_FALSE(is_in_conflict_after({.listings = 1}));
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
