// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A task gives up on work that stands still, but not on work that is slow.
#include "datanode/upload.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

constexpr std::uint64_t kLargeShardBytes = 100'000'000'000;

JobId StartLargeMove(World& world, ShardId shard) {
  model::ShardTask task{shard, TaskKind::kMove, kA, kB};
  task.bytes = kLargeShardBytes;
  return StartTask(world, task);
}

TaskResult ResultInAnHour(World& world, JobId id) {
  for (int i = 0; i < 3600 && !model::HasEnded(JobOf(world, id).state); ++i)
    world.RunFor(seconds(1));
  return TaskOf(world, id).result;
}

TEST(JobPatience, CutUploadsLeaveThePatienceWithTheNodeWhole) {
  InWorld([](World& world) {
    world.upload_time_max = seconds(60);
    world.during_upload = [&](copies::Progress&) {
      if (world.uploads == datanode::kCutUploadsMax) world.Crash(kB, seconds(20));
      return world.uploads < datanode::kCutUploadsMax ? copies::Outcome::kCut
                                                      : copies::Outcome::kDone;
    };
    EXPECT_EQ(ResultInAnHour(world, StartMove(world, world.AddShard({kA}, 10))), TaskResult::kDone);
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(JobPatience, CutUploadsHaveTheirOwnLimit) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.during_upload = [](copies::Progress&) { return copies::Outcome::kCut; };
    const JobId id = StartMove(world, shard);
    EXPECT_EQ(ResultInAnHour(world, id), TaskResult::kNodeFailed);
    EXPECT_EQ(world.uploads, datanode::kCutUploadsMax);
    EXPECT_THAT(TaskOf(world, id).detail, HasSubstr("attempt 20 of 20"));
    EXPECT_FALSE(Holds(world, kB, shard));
  });
}

TEST(JobPatience, FailedAttemptsCountOnlyIfTheyComeNoFurther) {
  for (const bool advances : {true, false}) {
    InWorld([&](World& world) {
      world.upload_time_max = seconds(200);
      world.during_upload = [&](copies::Progress& progress) {
        progress.bytes_read += kLargeShardBytes / 10 * (advances ? world.uploads : 1);
        return world.uploads < 10 ? copies::Outcome::kRetry : copies::Outcome::kDone;
      };
      const JobId id = StartLargeMove(world, world.AddShard({kA}, 10));
      EXPECT_EQ(ResultInAnHour(world, id), advances ? TaskResult::kDone : TaskResult::kNodeFailed);
      if (advances) return;
      EXPECT_EQ(world.driver().Transfers(id).new_bytes, 2 * kLargeShardBytes / 10);
    });
  }
}

TEST(JobPatience, ALargeShardGetsTheTimeForItsCompaction) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.node(kA).copies[shard].deleted.insert(999);
    const JobId id = StartLargeMove(world, shard);
    world.RunFor(std::chrono::minutes(35));
    EXPECT_EQ(TaskOf(world, id).step, TaskStep::kCopy);
    world.node(kA).copies[shard].deleted.clear();
    EXPECT_EQ(ResultInAnHour(world, id), TaskResult::kDone);
    EXPECT_EQ(world.merged_values, 0U);
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
