// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/job_driver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "testing/kits/job_test_kit.h"
#include "wire/snapshot_codec.h"

namespace almanac::supervisor::job_test {
namespace {

TEST(JobDriver, MovesAShardAndDeletesTheSource) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kB));
    EXPECT_FALSE(Holds(world, kA, shard));
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(JobDriver, CommitsNothingWhileIdle) {
  InWorld([](World& world) {
    world.AddShard({kA}, 10);
    world.RunFor(seconds(15));  // The leader notes that the shard has points.
    const std::uint64_t before = world.commits;
    world.RunFor(seconds(130));
    EXPECT_EQ(world.commits, before);
  });
}

TEST(JobDriver, WaitsOutGracesTogetherAndCopiesOneAtATime) {
  InWorld([](World& world) {
    model::StartJob job{.grace = Duration(hours(1)).count()};
    for (int i = 0; i < 30; ++i) {
      job.tasks.push_back({world.AddShard({kA}, 3), TaskKind::kMove, kA, kB});
    }
    const JobId id(world.Commit(job).value);
    world.RunFor(seconds(58));
    const auto activity = world.driver().Activity(id);
    EXPECT_EQ(activity.size(), 30U);
    for (const auto& [position, text] : activity) EXPECT_THAT(text, HasSubstr("move-grace"));
    const Duration left = world.driver().Transfers(id).wait.value_or(TimedWait()).left;
    EXPECT_TRUE(left > hours(1) - seconds(58) && left < hours(1));
    world.Commit(model::SetJobState{id, JobState::kPaused});
    world.RunFor(seconds(1));
    EXPECT_FALSE(world.driver().Transfers(id).wait.has_value());
    EXPECT_EQ(world.most_copies_into_one_node, 1U);
  });
}

TEST(JobDriver, RunsTheTasksOfOneShardInOrder) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const model::StartJob job{
        .tasks = {{shard, TaskKind::kMove, kA, kB}, {shard, TaskKind::kAdd, kB, kC}}};
    const JobId id(world.Commit(job).value);
    world.RunFor(seconds(30));
    EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kB, kC));
  });
}

TEST(JobDriver, CancellingAddsNoOwnerAndCleansUp) {
  for (const TaskStep step :
       {TaskStep::kClear, TaskStep::kCopy, TaskStep::kAdmit, TaskStep::kCatchUp}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      const JobId id = StartMove(world, shard);
      const auto cancel = [&] {
        if (step != TaskStep::kClear) world.node(kB).copies[shard].points.insert(999);
        world.Commit(model::CancelTask{id, 0});
      };
      if (step == TaskStep::kCopy) {
        world.on_uploaded = cancel;
      } else {
        AtStep(world, step, cancel);
      }
      EXPECT_EQ(ResultOf(world, id), TaskResult::kCancelled);
      EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
      EXPECT_FALSE(Holds(world, kB, shard));
      // Only an owner can have received a client's point.
      EXPECT_EQ(world.node(kA).copies[shard].points.contains(999), step >= TaskStep::kAdmit);
    });
  }
}

TEST(JobDriver, APausedJobStandsStillAndSurvivesASnapshot) {
  InWorld([](World& world) {
    const JobId id = StartMove(world, world.AddShard({kA}, 10));
    world.Commit(model::SetNodeLabels{kA, {{"az", "east"}}, {}});
    const ShardId left = world.AddShard({kA, kC}, 1);
    world.Commit(model::ChangeShardOwners{.shard = left, .remove = kC});
    AtStep(world, TaskStep::kAdmit,
           [&] { world.Commit(model::SetJobState{id, JobState::kPaused}); });
    world.RunFor(seconds(20));
    EXPECT_EQ(TaskOf(world, id).step, TaskStep::kCatchUp);
    std::string bytes;
    ASSERT_TRUE(wire::EncodeSnapshot(world.cluster(), [&](std::string_view chunk) {
      bytes += chunk;
      return Status();
    }));
    const auto restored = wire::DecodeSnapshot(bytes);
    ASSERT_TRUE(restored) << restored.error().message;
    EXPECT_EQ(*model::FindJob(**restored, id)->tasks.at(0), TaskOf(world, id));
    EXPECT_EQ(model::PlacementOf(**restored).nodes, model::PlacementOf(world.cluster()).nodes);
    EXPECT_NE(model::CopyRecordsOf(**restored).Find(left, kC), nullptr);
    world.Commit(model::SetJobState{id, JobState::kRunning});
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
  });
}

TEST(JobDriver, KeepsTheSourceWhileAnyNodeIsDownAndSaysWhy) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    const JobId id = StartMove(world, shard);
    AtStep(world, TaskStep::kRetire, [&] { world.Crash(kC, seconds(30)); });
    world.RunFor(seconds(25));
    EXPECT_TRUE(Holds(world, kA, shard));
    EXPECT_THAT(world.driver().Activity(id)[0], HasSubstr("data3:8088 does not respond; start it"));
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
  });
}

TEST(JobDriver, HealsWithoutTheDeadNodeAndSweepsItWhenItReturns) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kC}, 10);
    world.node(kC).copies[shard].points.insert(999);
    world.Crash(kC, seconds(55));
    const JobId id = StartTask(world, {shard, TaskKind::kAdd, kA, kB, kC}, {kC});
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
    world.node(kC).copies[ShardId(77)].points.insert(1);
    world.RunFor(seconds(80));
    EXPECT_FALSE(Holds(world, kC, shard));
    EXPECT_TRUE(world.node(kB).copies[shard].points.contains(999));
    EXPECT_TRUE(Holds(world, kC, ShardId(77))) << "the metadata does not list this shard";
  });
}

TEST(JobDriver, MergesWhatAFormerOwnerHeldAndRevivesNoDeletedPoint) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.Commit(model::ChangeShardOwners{.shard = shard, .remove = kB});
    world.node(kA).copies[shard].deleted.insert(888);
    world.node(kB).copies[shard].points.insert(999);
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kDone);
    EXPECT_TRUE(world.node(kB).copies[shard].points.contains(999));
    EXPECT_FALSE(world.node(kB).copies[shard].points.contains(888));
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(JobDriver, DropsAReplicaAfterMergingItButNeverTheLast) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.node(kB).copies.erase(shard);
    EXPECT_EQ(ResultOf(world, StartTask(world, {shard, TaskKind::kDrop, kA})), TaskResult::kDone);
    EXPECT_EQ(ResultOf(world, StartTask(world, {shard, TaskKind::kDrop, kB})),
              TaskResult::kOwnersChanged);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kB));
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(JobDriver, ComparesAndRepairs) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.node(kA).copies[shard].points.insert(888);
    world.node(kB).copies[shard].points.insert(999);
    for (const auto& [kind, result, values] :
         {std::tuple(TaskKind::kCompare, TaskResult::kDiffers, 2U),
          std::tuple(TaskKind::kRepair, TaskResult::kDone, 2U),
          std::tuple(TaskKind::kCompare, TaskResult::kDone, 0U)}) {
      const JobId id = StartTask(world, {shard, kind});
      EXPECT_EQ(ResultOf(world, id), result);
      EXPECT_EQ(TaskOf(world, id).missing_values, values);
    }
  });
}

TEST(JobDriver, CountsAValueOnceThatTwoOtherReplicasHave) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB, kC}, 10);
    for (const NodeId owner : {kA, kC}) world.node(owner).copies[shard].points.insert({888, 999});
    const JobId id = StartTask(world, {shard, TaskKind::kCompare});
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDiffers);
    EXPECT_EQ(TaskOf(world, id).missing_values, 2U);
  });
}

TEST(JobDriver, ReassignsAnUnlistedCopyAndMarksItsNode) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kC}, 10);
    world.node(kA).copies.erase(shard);
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kUnknownCopy);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kB, kC));
    EXPECT_TRUE(model::PlacementOf(world.cluster()).MarksOf(kA).has_unknown_copies);
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(JobDriver, KeepsTheOwnerOfAnUnlistedOnlyCopyThatHasHadPoints) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.Commit(model::NoteShards{
        {{.shard = shard, .presence = model::ShardPresence::kWritten, .bytes = 1000}}, {}});
    world.node(kA).copies.erase(shard);
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kRefused);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
  });
}

TEST(JobDriver, DeletesNoSourceThatCannotBeMerged) {
  for (const TaskStep step : {TaskStep::kCopy, TaskStep::kCatchUp, TaskStep::kRetire}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      AtStep(world, step, [&] { world.unmergeable.insert(shard); });
      const JobId id = StartMove(world, shard);
      EXPECT_EQ(ResultOf(world, id), TaskResult::kRefused);
      EXPECT_EQ(JobOf(world, id).state, JobState::kFailed);
      EXPECT_THAT(world.Owners(shard), ElementsAre(step == TaskStep::kRetire ? kB : kA));
      EXPECT_TRUE(Holds(world, kA, shard));
    });
  }
}

TEST(JobDriver, KeepsTheFilesIfAQueueCannotBeSeen) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.node(kC).hides_queues = true;
    EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kFilesKept);
    EXPECT_TRUE(Holds(world, kA, shard));
  });
}

TEST(JobDriver, EndsATaskWhoseShardOrDestinationIsGone) {
  for (const TaskStep step : {TaskStep::kClear, TaskStep::kCopy, TaskStep::kCatchUp}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA}, 10);
      AtStep(world, step, [&] { world.Commit(model::DropShard{shard}); });
      EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kShardGone);
      const ShardId other = world.AddShard({kA}, 10);
      AtStep(world, step, [&] { world.Commit(model::DeleteDataNode{kB}); });
      EXPECT_EQ(ResultOf(world, StartMove(world, other)), TaskResult::kNodeRemoved);
      EXPECT_THAT(world.Owners(other), ElementsAre(kA));
      EXPECT_EQ(world.MissingPoints(), 0U);
    });
  }
}

TEST(JobDriver, ANewLeaderWaitsOneGraceAndDropsOnlyBarriers) {
  InWorld([](World& world) {
    const JobId id = StartMove(world, world.AddShard({kA}, 10));
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kQueued, TaskStep::kCopy});
    world.Commit(model::CreateDatabase{model::BarrierDatabaseName(2), std::nullopt});
    world.Commit(model::SetBarrier{1});
    world.ChangeLeader();
    world.RunFor(World::kGrace - std::chrono::milliseconds(100));
    EXPECT_THAT(world.driver().Activity(id)[0], HasSubstr("change of leader"));
    EXPECT_EQ(model::FindDatabase(world.cluster(), model::BarrierDatabaseName(1)), nullptr);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_NE(model::FindDatabase(world.cluster(), model::BarrierDatabaseName(2)), nullptr);
  });
}

TEST(JobDriver, ANewLeaderWaitsUntilTheOldOneHasSteppedDown) {
  InWorld([](World& world) {
    const JobId id = StartMove(world, world.AddShard({kA}, 10));
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kQueued, TaskStep::kCopy});
    world.settings.step_down_time = 3 * World::kGrace;
    world.ChangeLeader();
    world.RunFor(world.settings.step_down_time - std::chrono::milliseconds(100));
    EXPECT_EQ(world.uploads, 0U);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
  });
}

TEST(ShardJobs, AreBoundedInNumberAndSize) {
  InWorld([](World& world) {
    for (std::size_t i = 0; i < model::kEndedJobsMax + 5; ++i) world.Commit(model::StartJob{});
    EXPECT_EQ(model::JobsOf(world.cluster()).jobs.size(), model::kEndedJobsMax);
    EXPECT_EQ(model::JobsOf(world.cluster()).jobs.front()->id, JobId(6));
    model::StartJob job{.tasks = {{ShardId(1), TaskKind::kCompare}}};
    for (std::size_t i = 0; i < model::kActiveJobsMax; ++i) EXPECT_TRUE(world.Commit(job).ok());
    EXPECT_THAT(world.Commit(job).error, HasSubstr("can be active"));
    job.tasks.resize(model::kTasksPerJobMax + 1);
    EXPECT_THAT(world.Commit(job).error, HasSubstr("at most 50000 tasks"));
  });
}

// The order of operations, from the step function alone.

TaskAction Next(World& world, JobId id, const StepMemory& memory) {
  return NextAction({world.cluster(), JobOf(world, id), 0}, memory, World::kGrace);
}

/// Answers every operation with success, and returns their kinds up to the next other action.
std::vector<ShardOperation::Kind> Play(World& world, JobId id, StepMemory& memory) {
  std::vector<ShardOperation::Kind> kinds;
  while (true) {
    const TaskAction action = Next(world, id, memory);
    const auto* operation = std::get_if<ShardOperation>(&action);
    if (operation == nullptr) return kinds;
    kinds.push_back(operation->kind);
    memory.seen.push_back({.operation = *operation,
                           .merge = {.outcome = copies::Outcome::kDone, .source_version = "v1"}});
  }
}

TEST(NextAction, DeletesOnlyTheVersionThatEveryOwnerHas) {
  InWorld([](World& world) {
    using enum ShardOperation::Kind;
    const ShardId shard = world.AddShard({kB, kC}, 10);
    const JobId id = StartMove(world, shard);
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kQueued, TaskStep::kRetire});
    StepMemory memory;
    ASSERT_THAT(Play(world, id, memory),
                ElementsAre(kList, kBarrier, kGrace, kHandoff, kTurn, kWindow, kMerge, kMerge));
    EXPECT_EQ(memory.seen[3].operation.reach, ShardOperation::Reach::kAllNodes);
    EXPECT_EQ(memory.seen[7].operation.purpose, ShardOperation::Purpose::kProof);
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kRetire, TaskStep::kDelete});
    StepMemory lacking = memory;
    lacking.seen[7].merge.missing = 1;
    EXPECT_THAT(Play(world, id, lacking),
                ElementsAre(kMerge, kMerge, kRemove, kIndexesAfterDeletion));
    StepMemory quiet = memory;
    ASSERT_THAT(Play(world, id, quiet), ElementsAre(kRemove, kIndexesAfterDeletion));
    quiet.seen.pop_back();
    EXPECT_EQ(quiet.seen.back().operation.version, "v1");
    quiet.seen.back().code = ShardObservation::Code::kChanged;
    EXPECT_EQ(std::get<TaskRetry>(Next(world, id, quiet)).kept, 3U) << "the grace is not repeated";
    world.Commit(model::RemoveShardOwner{shard, kB});
    EXPECT_EQ(std::get<TaskRetry>(Next(world, id, memory)).kept, 0U);
  });
}

TEST(NextAction, CatchesUpUntilARoundWritesNothing) {
  InWorld([](World& world) {
    using enum ShardOperation::Kind;
    const ShardId shard = world.AddShard({kA, kB, kC}, 10);
    const JobId id = StartMove(world, shard);
    world.Commit(model::AdvanceTask{id, 0, TaskStep::kQueued, TaskStep::kCatchUp});
    StepMemory memory;
    ASSERT_THAT(Play(world, id, memory),
                ElementsAre(kBarrier, kGrace, kHandoff, kMerge, kMerge, kIdentify));
    EXPECT_EQ(memory.seen[4].operation, (ShardOperation{kMerge, kC, kB, copies::Mode::kAddMissing,
                                                        ShardOperation::Purpose::kMergeOrUpload}));
    EXPECT_EQ(memory.seen[3].operation,
              (ShardOperation{kMerge, kA, kB, copies::Mode::kSourceWins}));
    EXPECT_EQ(std::get<model::AdvanceTask>(Next(world, id, memory)).to, TaskStep::kRetire);
    memory.seen[3].merge.written = 1;
    EXPECT_TRUE(std::holds_alternative<TaskRetry>(Next(world, id, memory)));
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
