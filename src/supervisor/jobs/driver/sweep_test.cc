// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A copy that its node does not own is merged or deleted only with a record, or on request.
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

constexpr std::uint64_t kDeletedPoint = 999;

bool HasDeletedPoint(World& world, NodeId node, ShardId shard) {
  return Holds(world, node, shard) && world.node(node).copies[shard].points.contains(kDeletedPoint);
}

TEST(Sweep, LeavesACopyWithoutARecordAlone) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const ShardId moved = world.AddShard({kA, kB}, 10);
    world.Commit(model::ChangeShardOwners{.shard = moved, .remove = kB});
    world.node(kB).copies[shard].points.insert(kDeletedPoint);
    world.RunFor(seconds(130));
    EXPECT_FALSE(Holds(world, kB, moved));
    EXPECT_TRUE(Holds(world, kB, shard));
    EXPECT_FALSE(HasDeletedPoint(world, kA, shard));
  });
}

TEST(Sweep, NoJobMergesAStrayCopyUnlessItWasAskedTo) {
  using model::JobKind;
  for (const auto& [job, task, result] :
       {std::tuple(JobKind::kMove, TaskKind::kMove, TaskResult::kRefused),
        std::tuple(JobKind::kRemove, TaskKind::kRetire, TaskResult::kRefused),
        std::tuple(JobKind::kSweep, TaskKind::kRetire, TaskResult::kFilesKept),
        std::tuple(JobKind::kRemove, TaskKind::kErase, TaskResult::kDone),
        std::tuple(JobKind::kRepair, TaskKind::kRetire, TaskResult::kDone)}) {
    InWorld([job = job, task = task, result = result](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      world.node(kB).copies[shard].points.insert(kDeletedPoint);
      const bool moves = task == TaskKind::kMove;
      const model::StartJob start{.kind = job,
                                  .tasks = {{shard, task, moves ? kA : kB, moves ? kB : NodeId()}}};
      const JobId id(world.Commit(start).value);
      EXPECT_EQ(ResultOf(world, id), result) << Name(job);
      EXPECT_EQ(HasDeletedPoint(world, kA, shard), job == JobKind::kRepair) << Name(job);
      EXPECT_EQ(Holds(world, kB, shard), result != TaskResult::kDone) << Name(job);
      if (result != TaskResult::kDone) {
        EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("`strays merge data2:8088 1`"));
      }
    });
  }
}

TEST(Sweep, AMoveReplacesAStrayCopyThatHasNothingOfItsOwn) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.node(kB).copies[shard].points = {1};
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kDone);
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(Sweep, DeletesAnUnfinishedCopyWithoutAMergeLongAfterItsJob) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.node(kA).copies[shard].points.insert(kDeletedPoint);
    const JobId id = StartMove(world, shard);
    world.on_uploaded = [&] {
      world.Crash(kB, seconds(30));
      world.Commit(model::CancelTask{id, 0});
    };
    EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
    world.node(kA).copies[shard].points.erase(kDeletedPoint);
    for (std::size_t i = 0; i <= model::kEndedJobsMax; ++i) world.Commit(model::StartJob{});
    ASSERT_EQ(model::FindJob(world.cluster(), id), nullptr);
    ASSERT_TRUE(HasDeletedPoint(world, kB, shard));
    world.RunFor(seconds(130));
    EXPECT_FALSE(Holds(world, kB, shard));
    EXPECT_FALSE(HasDeletedPoint(world, kA, shard));
    EXPECT_TRUE(model::CopyRecordsOf(world.cluster()).by_copy.empty());
  });
}

TEST(Sweep, KeepsAnEarlierCopyThatOpensAfterAJobHasBegunToReplaceIt) {
  for (const bool is_down : {false, true}) {
    for (const bool changes_leader : {false, true}) {
      InWorld([&](World& world) {
        const ShardId shard = world.AddShard({kA}, 10);
        const JobId id = StartMove(world, shard);
        AtStep(world, TaskStep::kCopy, [&] {
          world.node(kB).copies[shard].points = {1000};
          if (is_down) world.Crash(kB, seconds(30));
          world.Commit(model::CancelTask{id, 0});
          if (changes_leader) world.ChangeLeader();
        });
        EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
        world.RunFor(seconds(200));
        EXPECT_THAT(world.node(kB).copies[shard].points.List(), ElementsAre(1000)) << is_down;
        EXPECT_EQ(world.node(kA).copies[shard].points.size(), 10U);
      });
    }
  }
}

TEST(Sweep, NoJobRecordsACopyThatFailedToOpenAsItsOwn) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.node(kB).copies[shard].opened = testing::sim::Opening::kFails;
    AtStep(world, TaskStep::kCopy, [] { ADD_FAILURE() << "the job has recorded the copy"; });
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kRefused);
    EXPECT_TRUE(model::CopyRecordsOf(world.cluster()).by_copy.empty());
  });
}

TEST(Sweep, IsNotNeededForAProbeThatNoUploadFollows) {
  for (const bool is_cancelled : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 0);
      const JobId id = StartMove(world, shard);
      AtStep(world, TaskStep::kCopy, [&] {
        EXPECT_TRUE(Holds(world, kB, shard));
        if (is_cancelled) world.Commit(model::CancelTask{id, 0});
      });
      EXPECT_EQ(ResultOf(world, id),
                is_cancelled ? TaskResult::kCancelled : TaskResult::kUnknownCopy);
      EXPECT_FALSE(Holds(world, kB, shard));
    });
  }
}

TEST(Sweep, DeletesTheCopyOfAnInterruptedProbe) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const JobId id = StartMove(world, shard);
    world.on_probed = [&] {
      world.Crash(kB, seconds(30));
      world.Commit(model::CancelTask{id, 0});
    };
    EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
    ASSERT_TRUE(Holds(world, kB, shard));
    world.RunFor(seconds(130));
    EXPECT_FALSE(Holds(world, kB, shard));
  });
}

TEST(Sweep, ACancelledTaskDeletesTheUploadOfAnEarlierLeader) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const JobId id = StartMove(world, shard);
    world.on_uploaded = [&] {
      world.Commit(model::CancelTask{id, 0});
      world.ChangeLeader();
    };
    EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
    EXPECT_FALSE(Holds(world, kB, shard));
  });
}

TEST(Sweep, NeverMergesADestinationThatWasDownWhenItsMoveWasUndone) {
  for (const bool misses_delete : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      world.node(kA).copies[shard].points.insert(kDeletedPoint);
      const JobId id = StartMove(world, shard);
      AtStep(world, TaskStep::kCatchUp, [&] {
        world.Crash(kB, seconds(30));
        world.Commit(model::CancelTask{id, 0});
      });
      EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
      if (misses_delete) world.node(kA).copies[shard].points.erase(kDeletedPoint);
      world.RunFor(seconds(200));
      EXPECT_EQ(HasDeletedPoint(world, kA, shard), !misses_delete);
      EXPECT_EQ(Holds(world, kB, shard), misses_delete);
      EXPECT_EQ(model::JobsOf(world.cluster()).jobs.size(), 2U) << "it is compared only once";
    });
  }
}

TEST(Sweep, KeepsAnUnfinishedCopyIfNoOwnerHasTheShard) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const JobId id = StartMove(world, shard);
    world.on_uploaded = [&] {
      world.node(kA).copies.clear();
      world.Commit(model::CancelTask{id, 0});
    };
    world.RunFor(seconds(130));
    EXPECT_EQ(world.node(kB).copies[shard].points.size(), 10U);
  });
}

TEST(Sweep, ACopyWithMoreThanItsSourceIsKeptUnlessTombstonesExplainIt) {
  for (const bool is_deleted : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      testing::sim::SimCopy& source = world.node(kA).copies[shard];
      source.points.insert(kDeletedPoint);
      world.on_uploaded = [&] {
        if (source.points.contains(kDeletedPoint) && is_deleted) source.deleted = {kDeletedPoint};
        source.points.erase(kDeletedPoint);
      };
      EXPECT_EQ(ResultOf(world, StartMove(world, shard)),
                is_deleted ? TaskResult::kDone : TaskResult::kRefused);
      world.RunFor(seconds(130));
      EXPECT_THAT(world.Owners(shard), ElementsAre(is_deleted ? kB : kA));
      EXPECT_EQ(HasDeletedPoint(world, kB, shard), !is_deleted);
      EXPECT_FALSE(HasDeletedPoint(world, kA, shard));
    });
  }
}

TEST(Sweep, MergesLateHandoffThatReachesADeletedCopy) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kDone);
    world.RunFor(seconds(130));
    world.node(kC).Enqueue(kA, shard, {777});
    world.RunFor(seconds(130));
    EXPECT_TRUE(world.node(kB).copies[shard].points.contains(777));
    EXPECT_FALSE(Holds(world, kA, shard));
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
