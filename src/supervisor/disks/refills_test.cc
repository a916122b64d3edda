// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A node that returns without its copies is disowned and refilled, and gets no clients meanwhile.
#include "model/conditions/evidence.h"
#include "supervisor/census/job_history.h"
#include "supervisor/disks/refill_plan.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

using model::DiskKind;
struct Volume {
  std::map<ShardId, testing::sim::SimCopy> copies{};
  std::map<ShardId, testing::sim::SimMarker> markers{};
};

Volume VolumeOf(World& world, NodeId node) {
  return {world.node(node).copies, world.node(node).markers};
}

/// The production leader, which has seen the shards that exist.
class Leader {
 public:
  explicit Leader(World& world, bool refills = true) : world_(world) {
    world.settings.shards.auto_refill = refills;
    world.ChangeLeader();
    world.RunFor(seconds(3));
  }

  /// The nodes come back with these volumes. Returns when the leader has recorded them.
  void Restart(const std::map<NodeId, Volume>& volumes) {
    for (const auto& [id, volume] : volumes) {
      world_.Crash(id, std::chrono::milliseconds(1));
      world_.node(id).copies = volume.copies;
      world_.node(id).markers = volume.markers;
    }
    const auto before = world_.metadata();
    for (const auto& [id, volume] : volumes) {
      for (int i = 0; i < 1000 && RecordedEpoch(world_.cluster(), id) == RecordedEpoch(*before, id);
           ++i)
        world_.RunFor(std::chrono::milliseconds(10));
    }
  }
  /// Returns what the leader takes the disk for.
  DiskKind Restart(NodeId node, const Volume& volume = {}) {
    DiskKind kind = DiskKind::kForeign;
    world_.on_entry = [&](const auto& /*before*/, const model::Command& command) {
      if (const auto* record = std::get_if<model::RecordDisk>(&command)) kind = record->kind;
    };
    Restart({{node, volume}});
    world_.on_entry = nullptr;
    return kind;
  }

  /// Returns the refill that the leader has started since the last call or starts soon, or 0.
  JobId Refill() {
    for (int i = 0; i < 800; ++i) {
      for (const auto& job : model::JobsOf(world_.cluster()).jobs) {
        if (job->id > last_ && job->kind == model::JobKind::kHeal) return last_ = job->id;
      }
      world_.RunFor(std::chrono::milliseconds(5));
    }
    return {};
  }

  /// What keeps the node from clients.
  std::size_t Lacking(NodeId node) {
    auto displaced = world_.TakeCensus()->shards->displaced;
    return displaced[node] + CountOpenRefills(world_.cluster())[node];
  }

 private:
  World& world_;
  JobId last_;
};

TEST(Refill, OneEntryDisownsEveryCopyOfANewDiskAndItsWritesAreKept) {
  for (const std::size_t count : {30U, 300U}) {
    InWorld([count](World& world) {
      std::vector<ShardId> shards(count);
      for (ShardId& shard : shards) shard = world.AddShard({kA, kB}, 10);
      Leader leader(world);
      const WallTime after_start{world.wall_now().unix_nanos + 2'000'000};
      EXPECT_EQ(
          leader.Restart(kB, {{{shards.back(), {.points = {9999}, .modified = after_start}}}}),
          DiskKind::kNew);
      EXPECT_EQ(model::DisksOf(world.cluster()).Find(kB)->displaced.size(), count);
      world.on_entry = [&](const model::Cluster& before, const model::Command& /*command*/) {
        if (model::JobsOf(before).last_id == model::JobsOf(world.cluster()).last_id) return;
        EXPECT_EQ(model::FindShard(before, shards.front()).owners->size(), 2U);
        for (const ShardId shard : shards) EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
      };
      const JobId id = leader.Refill();
      world.on_entry = nullptr;
      EXPECT_EQ(TaskOf(world, id).shard, shards.back()) << "it takes writes";
      EXPECT_EQ(leader.Lacking(kB), count);
      CountListingsOfJobs(world);
      world.RunFor(seconds(400));
      world.tick = &Supervisor::Tick;
      EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
      for (const ShardId shard : shards) EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
      EXPECT_EQ(world.MissingPoints(), 0U);
      for (const NodeId node : {kA, kB})
        EXPECT_TRUE(world.node(node).copies[shards.back()].points.contains(9999));
      EXPECT_EQ(world.merged_values, 1U);
      // The first tasks do not share their listings.
      EXPECT_LE(world.listings, 12 + count / 10);
      EXPECT_EQ(leader.Refill(), JobId());
      EXPECT_EQ(leader.Lacking(kB), 0U);
    });
  }
}

TEST(Refill, TheSameDiskIsNeverMergedOrRefilled) {
  InWorld([](World& world) {
    const ShardId dropped = world.AddShard({kA, kB}, 10);
    const ShardId shrunk = world.AddShard({kA, kB}, 1000);
    Leader leader(world);
    Volume volume = VolumeOf(world, kB);
    volume.copies.erase(dropped);
    volume.copies[shrunk].points = {11};
    EXPECT_EQ(leader.Restart(kB, volume), DiskKind::kSame);
    EXPECT_EQ(leader.Refill(), JobId());
    EXPECT_EQ(leader.Lacking(kA) + leader.Lacking(kB), 0U);
  });
}

TEST(Refill, NeedsAnotherOwnerThatRunsOnItsRecordedDisk) {
  InWorld([](World& world) {
    const ShardId only = world.AddShard({kB}, 10);
    const ShardId both = world.AddShard({kA, kB}, 10);
    const ShardId late = world.AddShard({kB, kC}, 10);
    Leader leader(world);
    world.Crash(kC, seconds(10));
    leader.Restart({{kA, {{{both, {.points = {1, 2}}}}}}, {kB, {}}});
    EXPECT_EQ(leader.Refill(), JobId());
    world.RunFor(seconds(6));
    const JobId id = leader.Refill();
    EXPECT_EQ(TaskOf(world, id).shard, late);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_THAT(world.Owners(only), ElementsAre(kB));
    EXPECT_THAT(world.Owners(both), ::testing::UnorderedElementsAre(kA, kB));
    EXPECT_EQ(leader.Lacking(kB), 0U) << "no other node has what it lacks";
  });
}

TEST(Refill, VolumesThatAllNodesHadLeftAreValidWhenTheyReturn) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world);
    const Volume of_a = VolumeOf(world, kA);
    const Volume of_b = VolumeOf(world, kB);
    leader.Restart({{kA, {}}, {kB, {}}});
    EXPECT_EQ(leader.Refill(), JobId());
    EXPECT_EQ(leader.Restart(kA, of_a), DiskKind::kOld);
    EXPECT_EQ(leader.Restart(kB, of_b), DiskKind::kOld);
    EXPECT_EQ(leader.Refill(), JobId());
    EXPECT_FALSE(HasDisplacedOwner(*world.TakeCensus(), {shard, {{{kA, {}}, {kB, {}}}}, {}}));
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(Refill, WithoutAutoRefillAVolumeThatWasLeftStaysOld) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world, /*refills=*/false);
    const Volume volume = VolumeOf(world, kB);
    leader.Restart(kB);
    EXPECT_EQ(leader.Refill(), JobId());
    world.node(kA).copies[shard].points.erase(1);
    leader.Restart(kB, volume);
    EXPECT_EQ(leader.Lacking(kB), 1U);
    const LogIndex as_of = model::DisksAsOf(world.cluster());
    const model::Outcome move = world.Commit(model::StartJob{
        .tasks = {{.shard = shard, .source = kA, .destination = kC}}, .disks_as_of = as_of});
    EXPECT_EQ(ResultOf(world, JobId(move.value)), TaskResult::kNodeFailed);

    model::StartJob heal{.kind = model::JobKind::kHeal,
                         .tasks = {{.shard = shard, .kind = model::TaskKind::kRepair}},
                         .disks_as_of = as_of};
    AddRefills(world.cluster(), *world.TakeCensus(), world.wall_now(), &heal.tasks);
    EXPECT_EQ(ResultOf(world, JobId(world.Commit(model::SettleCopies{heal}).value)),
              TaskResult::kRefused);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
    EXPECT_FALSE(world.node(kA).copies[shard].points.contains(1));
  });
}

TEST(Refill, AnOldDiskIsUnfitIfAllPointsOfItsShardWereDeleted) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world, /*refills=*/false);
    const Volume volume = VolumeOf(world, kB);
    ASSERT_EQ(leader.Restart(kB, volume), DiskKind::kSame);
    for (const NodeId node : {kA, kB}) world.node(node).copies[shard].points.clear();
    world.Commit(model::NoteShards{.notes = {{.shard = shard}}});

    ASSERT_EQ(leader.Restart(kB, volume), DiskKind::kOld);
    EXPECT_EQ(leader.Refill(), JobId());
    EXPECT_EQ(leader.Lacking(kB), 1U);
    EXPECT_EQ(world.TakeCensus()->shards->under_replicated, 1U);
  });
}

TEST(Refill, AnOldCopyWithoutAValueOfItsOwnIsReplaced) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world);
    const Volume snapshot = VolumeOf(world, kB);
    leader.Restart(kB, snapshot);
    world.Write(shard);
    world.RunFor(seconds(3));
    EXPECT_EQ(leader.Restart(kB, snapshot), DiskKind::kOld);
    EXPECT_EQ(ResultOf(world, leader.Refill()), TaskResult::kDone);
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(Refill, StopsAtTheCapacity) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.Commit(model::SetNodeLabels{kB, {{"capacity", "15"}}, {}});
    Leader leader(world);
    leader.Restart(kB);
    EXPECT_EQ(ResultOf(world, leader.Refill()), TaskResult::kRefused);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
    EXPECT_EQ(leader.Refill(), JobId());
  });
}

TEST(Refill, DoesNotMergeFilesThatReappear) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world);
    const Volume volume = VolumeOf(world, kB);
    leader.Restart(kB);
    const JobId id = leader.Refill();
    ASSERT_THAT(world.Owners(shard), ElementsAre(kA));
    world.node(kA).copies[shard].points.erase(1);
    leader.Restart(kB, volume);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kRefused);
    world.RunFor(seconds(130));
    EXPECT_EQ(leader.Refill(), JobId());
    EXPECT_FALSE(world.node(kA).copies[shard].points.contains(1));
    EXPECT_EQ(world.node(kB).copies[shard].points.size(), 10U);
    EXPECT_EQ(model::CopyRecordsOf(world.cluster()).Find(shard, kB), nullptr);
  });
}

TEST(Refill, IsRepeatedAfterTheNodeHasFailed) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Leader leader(world);
    leader.Restart(kB);
    const JobId first = leader.Refill();
    world.Crash(kB, seconds(100));
    world.RunFor(seconds(90));
    EXPECT_EQ(TaskOf(world, first).result, TaskResult::kNodeFailed);
    EXPECT_EQ(leader.Refill(), JobId());
    world.RunFor(seconds(15));
    EXPECT_EQ(ResultOf(world, leader.Refill()), TaskResult::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
    EXPECT_EQ(leader.Refill(), JobId());
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
