// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A node that returns without its copies is disowned and refilled, and gets no clients meanwhile.
#include "datanode/marker.h"
#include "model/conditions/evidence.h"
#include "supervisor/census/job_history.h"
#include "supervisor/disks/refill_plan.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

using model::DiskKind;
using Volume = std::map<ShardId, testing::sim::SimCopy>;

/// What ReturnWatch does, with the census of a simulated world.
class Leader {
 public:
  explicit Leader(World& world, Refiller refiller = Refiller::kLeader)
      : world_(world), refiller_(refiller) {
    for (const NodeId node : {kA, kB, kC}) Mark(node, {});
    NoteWrittenShards();
  }

  /// The node comes back with this volume, and the leader records it. Returns what the disk is.
  DiskKind Restart(NodeId node, Volume volume = {}) {
    world_.RunFor(std::chrono::milliseconds(50));
    world_.node(node).copies = std::move(volume);
    const auto census = world_.TakeCensus();
    // The simulation has no file times, so only a marker shows that a disk is old.
    const DiskFinding found = IdentifyDisk(RecordedEpoch(world_.cluster(), node),
                                           *census->Find(node)->listing, WallTime{});
    Mark(node, found);
    return found.kind;
  }

  /// Returns the job that it has started, or 0.
  JobId Refill() {
    const model::Outcome outcome = world_.Commit(
        PlanRefills(world_.cluster(), *world_.TakeCensus(), refiller_, world_.wall_now()));
    EXPECT_EQ(outcome.error, "");
    return JobId(outcome.value);
  }

  /// What keeps the node from clients.
  std::size_t Lacking(NodeId node) {
    auto displaced = world_.TakeCensus()->shards->displaced;
    return displaced[node] + CountOpenRefills(world_.cluster())[node];
  }

 private:
  void Mark(NodeId node, const DiskFinding& found) {
    const std::uint64_t epoch = NextEpoch(found.recorded, world_.random().Next());
    Volume& volume = world_.node(node).copies;
    std::erase_if(volume, [](const auto& copy) { return datanode::IsMarker(copy.first); });
    volume[datanode::MarkerOf(epoch)].points = {0};
    EXPECT_EQ(world_.Commit(model::RecordDisk{node, found.recorded, epoch, found.kind, found.shown})
                  .error,
              "");
  }

  void NoteWrittenShards() {
    model::NoteShards written;
    const auto census = world_.TakeCensus();
    for (const DataNodeReport& node : census->nodes) {
      for (const ListedCopy& copy : node.listing->copies) {
        written.notes.push_back({.shard = copy.shard, .bytes = copy.bytes});
      }
    }
    world_.Commit(written);
  }

  World& world_;
  const Refiller refiller_;
};

TEST(Refill, OneEntryDisownsEveryCopyOfANewDiskAndItsWritesAreKept) {
  for (const std::size_t count : {30U, 300U}) {
    InWorld([count](World& world) {
      std::vector<ShardId> shards(count);
      for (ShardId& shard : shards) shard = world.AddShard({kA, kB}, 10);
      Leader leader(world);
      EXPECT_EQ(leader.Restart(kB, {{shards.back(), {.points = {9999}}}}), DiskKind::kNew);
      EXPECT_EQ(leader.Lacking(kB), count);
      const std::uint64_t commits = world.commits;
      const JobId id = leader.Refill();
      EXPECT_EQ(world.commits, commits + 1);
      for (const ShardId shard : shards) EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
      EXPECT_EQ(TaskOf(world, id).shard, shards.back()) << "it takes writes";
      EXPECT_EQ(leader.Lacking(kB), count);
      world.RunFor(seconds(400));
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
    Volume volume = world.node(kB).copies;
    volume.erase(dropped);
    volume[shrunk].points = {11};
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
    world.Crash(kC, seconds(5));
    leader.Restart(kA, {{both, {.points = {1, 2}}}});
    leader.Restart(kB);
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
    const Volume of_a = world.node(kA).copies;
    const Volume of_b = world.node(kB).copies;
    leader.Restart(kA);
    leader.Restart(kB);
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
    Leader leader(world, Refiller::kNobody);
    const Volume volume = world.node(kB).copies;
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
    Leader leader(world, Refiller::kNobody);
    const Volume volume = world.node(kB).copies;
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
    const Volume snapshot = world.node(kB).copies;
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
    const Volume volume = world.node(kB).copies;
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
