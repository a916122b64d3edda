// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Jobs end, and lose nothing, on nodes that are dead, frozen or full.
#include "model/lookups.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/placement/capacity.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// Runs for `time`, by which the job must have ended.
TaskResult ResultWithin(World& world, JobId id, Duration time) {
  for (const Instant end = world.now() + time;
       world.now() < end && !model::HasEnded(JobOf(world, id).state);) {
    world.RunFor(std::chrono::milliseconds(100));
  }
  EXPECT_TRUE(model::HasEnded(JobOf(world, id).state)) << world.driver().Activity(id)[0];
  return TaskOf(world, id).result;
}

TEST(SickNodes, ACancelEndsATaskWithinSecondsAtAnyStep) {
  using enum TaskStep;
  for (const TaskStep step : {kClear, kCopy, kAdmit, kCatchUp, kRetire}) {
    for (const NodeId frozen : {kA, kB}) {
      InWorld([&](World& world) {
        const ShardId shard = world.AddShard({kA}, 10);
        AtStep(world, step, [&] { world.Crash(frozen, hours(1), /*is_frozen=*/true); });
        const JobId id = StartMove(world, shard);
        world.RunFor(seconds(20));
        world.Commit(model::SetJobState{id, JobState::kCancelling});
        EXPECT_EQ(ResultWithin(world, id, seconds(10)), TaskResult::kCancelled) << Name(step);
        EXPECT_EQ(world.MissingPoints(), 0U);
      });
    }
  }
}

TEST(SickNodes, ACancelAndARemovalInterruptALongUpload) {
  for (const bool removes : {false, true}) {
    InWorld([&](World& world) {
      world.upload_time_max = hours(100);
      const ShardId shard = world.AddShard({kA}, 10);
      const JobId id = StartMove(world, shard);
      world.RunFor(seconds(5));
      world.Commit(removes ? model::Command(model::DeleteDataNode{kB}) : model::CancelTask{id, 0});
      EXPECT_EQ(ResultWithin(world, id, seconds(2)),
                removes ? TaskResult::kNodeRemoved : TaskResult::kCancelled);
      EXPECT_EQ(Holds(world, kB, shard), removes);
    });
  }
}

TEST(SickNodes, EveryTaskEndsWhileANodeStaysDown) {
  using enum TaskStep;
  for (const auto& [step, dead, result, owner] :
       {std::tuple(kClear, kB, TaskResult::kNodeFailed, kA),
        std::tuple(kCopy, kA, TaskResult::kNodeFailed, kA),
        std::tuple(kCatchUp, kB, TaskResult::kNodeFailed, kA),
        std::tuple(kClear, kC, TaskResult::kFilesKept, kB),
        std::tuple(kRetire, kB, TaskResult::kFilesKept, kB)}) {
    InWorld([&, step = step, dead = dead, result = result, owner = owner](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      AtStep(world, step, [&] { world.Crash(dead, seconds(100)); });
      const JobId id = StartMove(world, shard);
      EXPECT_EQ(ResultWithin(world, id, seconds(90)), result) << Name(step);
      EXPECT_THAT(TaskOf(world, id).detail, HasSubstr(world.node(dead).tcp() + " does not"));
      EXPECT_THAT(world.Owners(shard), ElementsAre(owner));
      EXPECT_GT(world.driver()
                    .measurements()
                    .steps[step == kClear && dead == kC ? kRetire : step]
                    .retries,
                0U);
      world.on_step = nullptr;
      world.RunFor(seconds(130));
      EXPECT_FALSE(Holds(world, owner == kA ? kB : kA, shard)) << "the sweep finishes the work";
      EXPECT_EQ(world.MissingPoints(), 0U);
    });
  }
}

TEST(SickNodes, ADeadDestinationDelaysNoOtherMove) {
  InWorld([](World& world) {
    model::StartJob job;
    for (int i = 0; i < 200; ++i) {
      job.tasks.push_back({world.AddShard({kA}, 3), TaskKind::kMove, kA, i < 190 ? kC : kB});
    }
    world.Crash(kC, hours(1), /*is_frozen=*/true);
    const JobId id(world.Commit(job).value);
    world.RunFor(seconds(40));
    for (std::size_t i = 190; i < 200; ++i) {
      EXPECT_THAT(world.Owners(job.tasks[i].shard), ElementsAre(kB));
      EXPECT_TRUE(Holds(world, kA, job.tasks[i].shard)) << "the dead node may hold a queue";
    }
    EXPECT_EQ(ResultWithin(world, id, seconds(120)), TaskResult::kNodeFailed);
  });
}

TEST(SickNodes, AFullSourceIsReplacedFromAnotherOwnerOrRefused) {
  for (const bool has_replica : {true, false}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard(has_replica ? std::vector{kA, kC} : std::vector{kA}, 10);
      world.node(kA).is_full = true;
      for (int i = 0; i < 5; ++i) world.Write(shard);
      world.RunFor(seconds(2));
      const JobId id = StartMove(world, shard);
      EXPECT_EQ(ResultOf(world, id), has_replica ? TaskResult::kFilesKept : TaskResult::kRefused);
      EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("data1:8088 cannot flush"));
      EXPECT_TRUE(Holds(world, kA, shard));
      if (has_replica) {
        EXPECT_THAT(world.Owners(shard), ElementsAre(kB, kC));
        EXPECT_EQ(world.MissingPoints(), 0U);
      }
    });
  }
}

TEST(SickNodes, TheSourceStaysWhileAnOwnerCannotFlush) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    AtStep(world, TaskStep::kRetire, [&] { world.node(kB).copies[shard].is_unflushed = true; });
    const JobId id = StartMove(world, shard);
    EXPECT_EQ(ResultWithin(world, id, seconds(100)), TaskResult::kFilesKept);
    EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("data2:8088 cannot flush"));
    EXPECT_TRUE(Holds(world, kA, shard));
  });
}

TEST(SickNodes, AJobStopsSendingToANodeThatAcceptsNothing) {
  InWorld([](World& world) {
    model::StartJob job;
    for (int i = 0; i < 10; ++i)
      job.tasks.push_back({world.AddShard({kA}, 3), TaskKind::kMove, kA, kB});
    world.node(kB).rejects_uploads = true;
    EXPECT_EQ(ResultOf(world, JobId(world.Commit(job).value)), TaskResult::kNodeFailed);
    EXPECT_EQ(world.uploads, 3U);
    EXPECT_TRUE(world.node(kB).copies.empty());
    EXPECT_FALSE(placement::IsMarkedFull(world.cluster(), kB));
  });
}

TEST(SickNodes, TheFirstLackOfSpaceStopsEveryJobUntilTheMarkIsCleared) {
  InWorld([](World& world) {
    std::vector<ShardId> shards(5);
    for (ShardId& shard : shards) shard = world.AddShard({kA}, 3);
    world.node(kB).is_full = true;
    std::vector<JobId> jobs(shards.size());
    for (std::size_t i = 0; i < jobs.size(); ++i) jobs[i] = StartMove(world, shards[i]);
    for (const JobId id : jobs) {
      EXPECT_EQ(ResultOf(world, id), TaskResult::kRefused);
      EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("clear-full"));
    }
    EXPECT_TRUE(world.node(kB).copies.empty());
    world.node(kB).is_full = false;
    EXPECT_EQ(ResultOf(world, StartMove(world, shards[0])), TaskResult::kRefused);
    EXPECT_EQ(world.uploads, 1U);
    world.Commit(model::NoteNode{kB, model::NodeCondition::kFull, false});
    EXPECT_EQ(ResultOf(world, StartMove(world, shards[0])), TaskResult::kDone);
  });
}

TEST(SickNodes, ARepairReadsAFullNodeButDoesNotWriteToIt) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.node(kB).copies[shard].points = {999};
    world.Commit(model::NoteNode{kB, model::NodeCondition::kFull, true});
    EXPECT_EQ(ResultOf(world, StartTask(world, {shard, TaskKind::kRepair})), TaskResult::kRefused);
    EXPECT_TRUE(world.node(kA).copies[shard].points.contains(999));
    EXPECT_EQ(world.node(kB).copies[shard].points.size(), 1U);
  });
}

// A simulated point takes 32 bytes, and the marker 96.
TEST(SickNodes, ACopyStopsAtTheConfiguredPartOfTheCapacity) {
  for (const auto& [held, result] :
       {std::pair(81U, TaskResult::kDone), std::pair(82U, TaskResult::kRefused)}) {
    InWorld([held = held, result = result](World& world) {
      world.AddShard({kB}, held);
      world.Commit(model::SetNodeLabels{kB, {{"capacity", "3200"}}, {}});
      const model::ShardTask task{world.AddShard({kA}, 1), TaskKind::kMove, kA, kB, NodeId(), 32};
      EXPECT_EQ(ResultOf(world, StartTask(world, task)), result) << held;
    });
  }
}

TEST(SickNodes, ADeclaredCapacityMustHoldTheShardTwice) {
  for (const auto& [capacity, result] :
       {std::pair("1055B", TaskResult::kRefused), std::pair("1056", TaskResult::kDone),
        std::pair("tiny", TaskResult::kDone)}) {
    InWorld([capacity = capacity, result = result](World& world) {
      world.AddShard({kB}, 10);
      world.Commit(model::SetNodeLabels{kB, {{"capacity", capacity}}, {}});
      const model::ShardTask task{world.AddShard({kA}, 10), TaskKind::kMove, kA, kB, NodeId(), 320};
      EXPECT_EQ(ResultOf(world, StartTask(world, task)), result) << capacity;
    });
  }
}

TEST(SickNodes, AReplicaThatWritesCannotCompleteIsRefilled) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB, kC}, 50);
    world.merged_values_max = 5;
    world.node(kA).copies[shard].points = {999};
    world.node(kC).copies.erase(shard);
    EXPECT_EQ(ResultOf(world, StartTask(world, {shard, TaskKind::kRepair})), TaskResult::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB, kC));
    EXPECT_EQ(world.MissingPoints(), 0U);
    for (const NodeId node : {kA, kB, kC}) {
      EXPECT_TRUE(world.node(node).copies[shard].points.contains(999));
    }
  });
}

TEST(SickNodes, ADroppedShardLeavesNoCopyThatATaskCreated) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.on_uploaded = [&] {
      world.node(kA).copies.clear();
      world.Commit(model::DropShard{shard});
    };
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kShardGone);
    EXPECT_FALSE(Holds(world, kB, shard));
  });
}

TEST(SickNodes, ACopyOfADroppedDatabaseIsDeletedOnlyIfItsNodeStreamsIt) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.Commit(model::DropDatabase{"db1"});
    for (const bool streams : {false, true}) {
      world.node(kA).copies[shard].is_unflushed = !streams;
      EXPECT_EQ(ResultOf(world, StartTask(world, {shard, TaskKind::kErase, kA})),
                streams ? TaskResult::kDone : TaskResult::kRefused);
      EXPECT_NE(Holds(world, kA, shard), streams);
    }
  });
}

TEST(RemovalWindow, IsClosedAroundTheStartOfAGroupAndWhileAShardArrives) {
  InWorld([](World& world) {
    constexpr std::int64_t kWeek = Duration(hours(7 * 24)).count();
    const ShardId old = world.AddShard({kA}, 1);
    const ShardId other = world.AddShard({kA}, 1);
    world.Commit(model::CreateShardGroup{"db1", "rp", 10 * kWeek});
    const ShardId next = world.cluster().public_state().max_shard_id;
    world.Commit(model::RemoveShardOwner{next, kB});
    const std::int64_t start = model::FindShard(world.cluster(), next).group->start_time;
    const auto why = [&](ShardId shard, NodeId node, std::int64_t minutes) {
      const WallTime now{start + Duration(std::chrono::minutes(minutes)).count()};
      return WhyNotRemoveNow(world.cluster(), shard, node, now, std::chrono::minutes(10));
    };
    for (const int minutes : {-9, 0, 9}) EXPECT_THAT(why(old, kA, minutes), HasSubstr("starts"));
    for (const int minutes : {-11, 11}) EXPECT_EQ(why(old, kA, minutes), "");
    EXPECT_EQ(why(old, kB, 0), "") << "the node does not own the new shard";
    EXPECT_EQ(why(other, kA, 0), "") << "another database";
    const JobId id = StartMove(world, next);
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kQueued, TaskStep::kCatchUp});
    EXPECT_THAT(why(old, kB, 60), HasSubstr("is moving there"));
  });
}

TEST(RemovalWindow, IsCheckedAgainAfterALongProof) {
  InWorld([](World& world) {
    const ShardId old = world.AddShard({kA}, 1);
    const JobId job = StartMove(world, old);
    const Duration margin = LongGrace(World::kGrace);
    WallTime start;
    AtStep(world, TaskStep::kRetire, [&] {
      // A group starts when the proof ends.
      world.comparison_time = 5 * margin;
      start = {world.wall_now().unix_nanos + world.comparison_time.count()};
      world.Commit(model::CreateShardGroup{"db1", "rp", world.wall_now().unix_nanos});
      world.Commit(model::TruncateShardGroups{start.unix_nanos});
      world.Commit(model::CreateShardGroup{"db1", "rp", start.unix_nanos});
    });
    for (int i = 0; i < 1000 && Holds(world, kA, old); ++i) world.RunFor(seconds(1));
    EXPECT_GT(world.wall_now().unix_nanos, start.unix_nanos + margin.count());
    EXPECT_EQ(ResultOf(world, job), TaskResult::kDone);
  });
}

TEST(ManyShards, ShareTheirGracesAndListings) {
  InWorld([](World& world) {
    model::StartJob job{.grace = Duration(seconds(60)).count()};
    for (int i = 0; i < 300; ++i)
      job.tasks.push_back({world.AddShard({kA}, 1), TaskKind::kMove, kA, kB});
    world.upload_time_max = std::chrono::milliseconds(20);
    // Two graces, and less than a second of work for each shard.
    const JobId id(world.Commit(job).value);
    CountListingsOfJobs(world);
    EXPECT_EQ(ResultWithin(world, id, seconds(400)), TaskResult::kDone);
    EXPECT_TRUE(world.node(kA).copies.empty());
    EXPECT_EQ(world.most_copies_into_one_node, 1U);
    EXPECT_LT(world.listings, job.tasks.size());
  });
}

TEST(SickNodes, TheirTimeoutsDoNotAddUpInABarrier) {
  const auto time_of_admission = [](unsigned frozen) {
    Duration took{};
    testing::sim::InShardWorld(1, 2 + frozen, [&](World& world) {
      Instant began;
      world.on_step = [&](const model::AdvanceTask& step) {
        if (step.to == TaskStep::kCatchUp) took = world.now() - began;
        if (step.to != TaskStep::kAdmit) return;
        began = world.now();
        for (unsigned id = 3; id < 3 + frozen; ++id) {
          world.Crash(NodeId(id), hours(1), /*is_frozen=*/true);
        }
      };
      StartMove(world, world.AddShard({kA}, 10));
      for (int i = 0; i < 200 && took == Duration(); ++i) world.RunFor(seconds(1));
      world.on_step = nullptr;
    });
    EXPECT_GT(took, seconds(5));
    return took;
  };
  EXPECT_LT(time_of_admission(6), 2 * time_of_admission(1));
}

}  // namespace
}  // namespace almanac::supervisor::job_test
