// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Fixed scenarios for rare faults of jobs, judged by the simulation's checker. Each fault strikes
// at a named step, so the seed varies only the delays of calls. Each scenario catches one planted
// bug (tests/sim/cluster/planted.cc).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/conditions/evidence.h"
#include "testing/kits/job_test_kit.h"
#include "testing/sim/job_checker.h"
#include "testing/sim/sim_disks.h"

namespace almanac::supervisor::job_test {
namespace {

using model::DiskKind;

/// One shard without `auto-refill`. Each owner has a snapshot that lacks the later half of its
/// points.
struct Stage {
  Stage(World& running, const std::vector<NodeId>& owners)
      : world(running), shard(world.AddShard(owners, 6)) {
    world.TakeCensus();
    for (const NodeId owner : owners) disks.Snapshot(owner);
    Write(6);
    checker.shards[shard].settled = world.node(owners.front()).PointsOf(shard);
  }

  [[nodiscard]] const testing::sim::PointSet& points() const {
    return checker.shards.at(shard).settled;
  }

  void RunUntil(const std::function<bool()>& is_reached) {
    for (const Instant deadline = world.now() + std::chrono::minutes(10); !is_reached();
         disks.Tick()) {
      ASSERT_TRUE(world.now() < deadline) << "the scenario has not reached its next step";
      world.RunFor(std::chrono::milliseconds(50));
    }
  }

  void RunFor(Duration time) {
    RunUntil([this, end = world.now() + time] { return world.now() >= end; });
  }

  void Write(int count) {
    for (int i = 0; i < count; ++i) world.Write(shard, Duration());
    RunFor(seconds(1));
  }

  /// Lets the leader note the shard's size. Faults may follow.
  void Settle() {
    checker.SettleChanges();
    world.Verify(/*repairs=*/false, Duration());
    RunFor(seconds(3));
  }

  void ChangeDisk(NodeId node, DiskKind kind) {
    const std::uint64_t epoch = RecordedEpoch(world.cluster(), node);
    disks.Restart(node, kind, Duration(), Duration());
    RunUntil([&] { return RecordedEpoch(world.cluster(), node) != epoch; });
  }

  void Start(model::StartJob command) {
    command.disks_as_of = model::DisksAsOf(world.cluster());
    job = JobId(world.Commit(command).value);
    checker.Consent(job, world.cluster());
  }

  void RunTo(TaskStep step) {
    RunUntil([&] { return TaskOf(world, job).step == step; });
  }

  World& world;
  ShardId shard;
  testing::sim::SimDisks disks{world};
  testing::sim::JobChecker checker{world};
  JobId job;
};

void Play(const std::vector<NodeId>& owners, const std::function<void(Stage&)>& scenario) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    testing::sim::InShardWorld(seed, 3, [&](World& world) {
      Stage stage(world, owners);
      scenario(stage);
      stage.RunUntil([&] { return stage.disks.is_settled(); });
      stage.RunFor(seconds(3));
      stage.checker.CheckEnd();
      EXPECT_THAT(stage.checker.violations, ::testing::IsEmpty()) << "seed " << seed;
    });
  }
}

// The outage uses up the task's patience. It must still wait for the source's disk to be recorded
// before it disowns the destination.
TEST(JobRegressions, ASourceReturnsOldAfterALongOutage) {
  Play({kA}, [](Stage& stage) {
    stage.Settle();
    stage.Start({.tasks = {{stage.shard, TaskKind::kMove, kA, kB}}});
    stage.RunTo(TaskStep::kCatchUp);
    stage.disks.Restart(kA, DiskKind::kOld, seconds(150), seconds(40));
    stage.RunTo(TaskStep::kFinished);
    EXPECT_THAT(stage.world.Owners(stage.shard), ElementsAre(kB));
  });
}

// The copies have similar sizes. The destination must get the sound one before that is lost too.
TEST(JobRegressions, AnEmptiedSourceHasTakenWrites) {
  Play({kA, kB}, [](Stage& stage) {
    stage.Settle();
    stage.ChangeDisk(kA, DiskKind::kNew);
    stage.Write(100);
    stage.Start({.tasks = {{stage.shard, TaskKind::kMove, kA, kC}}});
    stage.RunTo(TaskStep::kCatchUp);
    stage.ChangeDisk(kB, DiskKind::kNew);
    stage.RunTo(TaskStep::kFinished);
    EXPECT_TRUE((stage.points() - stage.world.node(kC).PointsOf(stage.shard)).empty());
  });
}

// The catch-up has no source to read, so no merge notices the destination's new disk. The owner
// that is down has the last sound copy.
TEST(JobRegressions, SourceAndDestinationAreEmptiedDuringAHeal) {
  Play({kA, kB}, [](Stage& stage) {
    stage.Settle();
    stage.disks.Kill(kB);
    stage.Start({.kind = model::JobKind::kHeal,
                 .tasks = {{.shard = stage.shard,
                            .kind = TaskKind::kAdd,
                            .source = kA,
                            .destination = kC,
                            .replaced = kB,
                            .move = 1}},
                 .absent = {kB},
                 .moves = {{"db1"}}});
    stage.RunTo(TaskStep::kCatchUp);
    stage.disks.Restart(kC, DiskKind::kNew, Duration(), seconds(40));
    stage.ChangeDisk(kA, DiskKind::kNew);
    stage.RunTo(TaskStep::kFinished);
    EXPECT_THAT(stage.world.Owners(stage.shard), ::testing::Contains(kB));
  });
}

// A repair overwrites no value, so the old disk must stay barred.
TEST(JobRegressions, ARepairMeetsOutdatedValues) {
  Play({kA, kB}, [](Stage& stage) {
    stage.checker.Overwrite(stage.shard, stage.points().front());
    stage.Settle();
    stage.ChangeDisk(kB, DiskKind::kOld);
    stage.Start({.kind = model::JobKind::kRepair, .tasks = {{stage.shard, TaskKind::kRepair}}});
    stage.RunTo(TaskStep::kFinished);
    EXPECT_EQ(TaskOf(stage.world, stage.job).result, TaskResult::kDone);
  });
}

TEST(JobRegressions, AnOldDiskReturnsAfterAllPointsWereDropped) {
  Play({kA, kB}, [](Stage& stage) {
    stage.checker.Drop(stage.shard, testing::sim::PointSet(stage.points()));
    stage.Settle();
    stage.ChangeDisk(kB, DiskKind::kOld);
  });
}

// A repair makes the emptied owner count as sound. Neither the sweep nor a new copy may then delete
// the upload, which alone has the earlier points.
TEST(JobRegressions, ACancelledUploadOutlivesItsSource) {
  Play({kA}, [](Stage& stage) {
    const auto run = [&](model::JobKind kind, const model::ShardTask& task) {
      stage.Start({.kind = kind, .tasks = {task}});
      stage.RunTo(TaskStep::kFinished);
      return TaskOf(stage.world, stage.job).result;
    };
    const model::ShardTask copy{stage.shard, TaskKind::kAdd, kA, kB};
    stage.Settle();
    stage.world.on_uploaded = [&] {
      stage.world.Commit(model::CancelTask{stage.job, 0});
      stage.disks.Restart(kA, DiskKind::kNew, Duration(), seconds(5));
    };
    EXPECT_EQ(run(model::JobKind::kCopy, copy), TaskResult::kCancelled);
    stage.world.on_uploaded = nullptr;
    stage.RunUntil([&] { return stage.disks.is_settled(); });
    stage.Write(3);
    EXPECT_EQ(run(model::JobKind::kRepair, {stage.shard, TaskKind::kRepair}), TaskResult::kDone);
    stage.RunFor(seconds(70));
    EXPECT_EQ(model::JobsOf(stage.world.cluster()).last_id, stage.job) << "a sweep has started";
    EXPECT_EQ(run(model::JobKind::kCopy, copy), TaskResult::kRefused);
    EXPECT_THAT(TaskOf(stage.world, stage.job).detail, HasSubstr("`strays merge data2:8088 1`"));
    EXPECT_EQ(run(model::JobKind::kRepair, {stage.shard, TaskKind::kRetire, kB}),
              TaskResult::kDone);
    EXPECT_TRUE((stage.points() - stage.world.node(kA).PointsOf(stage.shard)).empty());
  });
}

TEST(RemovedSource, AnUploadStaysIfTheRemainingOwnerLacksItsPoints) {
  for (const bool is_only_copy : {true, false}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      world.on_uploaded = [&] {
        if (is_only_copy) world.node(kC).copies[shard].points = {999};
        world.Commit(model::DeleteDataNode{kA});
      };
      EXPECT_EQ(ResultOf(world, StartMove(world, shard)), TaskResult::kNodeRemoved);
      world.RunFor(std::chrono::minutes(3));  // Sweeps run.
      EXPECT_EQ(Holds(world, kB, shard), is_only_copy);
    });
  }
}

}  // namespace
}  // namespace almanac::supervisor::job_test
