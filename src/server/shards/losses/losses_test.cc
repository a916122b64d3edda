// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A node that returns without its copies is disowned and refilled, and gets no clients meanwhile.
#include "server/shards/losses/readiness.h"
#include "server/shards/losses/refill_plan.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::server::job_test {
namespace {

/// What ReturnWatch does, with the census of a simulated world.
class Looks {
 public:
  explicit Looks(World& world) : world_(world) { Look(); }

  /// Returns the job that it has started, or 0.
  JobId Look() {
    const auto census = world_.TakeCensus();
    const LossFacts facts{*census->cluster, *census, restarts_, world_.now(),
                          WallTime{1'700'000'000'000'000'000 + (world_.now() - Instant()).count()}};
    lost_.Observe(facts);
    lacking = lost_.CountLacking(facts);
    world_.Commit(OutdatedRefillRecords(facts));
    const model::StartJob job = PlanRefills(facts, lost_.suspects());
    if (job.tasks.empty()) return {};
    lost_.Settle(job);
    return JobId(world_.Commit(job).value);
  }
  /// The node comes back with these copies.
  void Restart(NodeId node, std::map<ShardId, testing::sim::SimCopy> copies = {}) {
    world_.RunFor(std::chrono::milliseconds(50));
    world_.node(node).copies = std::move(copies);
    restarts_[node] = world_.now();
  }

  std::map<NodeId, std::size_t> lacking;

 private:
  World& world_;
  LostCopies lost_;
  Restarts restarts_;
};

TEST(Refill, DisownsEveryLostCopyAtOnceAndKeepsWhatTheNodeHasReceived) {
  InWorld([](World& world) {
    std::vector<ShardId> shards(100);
    for (ShardId& shard : shards) shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    looks.Restart(kB, {{shards[0], {.points = {9999}}}});
    const JobId id = looks.Look();
    EXPECT_EQ(looks.lacking[kB], shards.size());
    AtStep(world, TaskStep::kCopy, [&] { EXPECT_EQ(looks.Look(), JobId()); });
    world.RunFor(seconds(6));
    for (std::size_t i = 0; i < shards.size(); ++i)
      EXPECT_GT(JobOf(world, id).tasks.at(i)->step, TaskStep::kQueued);
    world.RunFor(seconds(120));
    EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
    for (const ShardId shard : shards) EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
    EXPECT_EQ(world.MissingPoints(), 0U);
    for (const NodeId node : {kA, kB})
      EXPECT_TRUE(world.node(node).copies[shards[0]].points.contains(9999));
    EXPECT_EQ(world.merged_values, 1U);
    EXPECT_EQ(looks.Look(), JobId());
    EXPECT_TRUE(looks.lacking.empty());
  });
}

TEST(Refill, FindsACopyThatAWriteHasCreatedAgain) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    looks.Restart(kB, world.node(kB).copies);
    EXPECT_EQ(looks.Look(), JobId()) << "a clean restart";
    looks.Restart(kB, {{shard, {.points = {1}}}});
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kDone);
    EXPECT_EQ(world.uploads, 1U);
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(Refill, LeavesACopyThatProvesComplete) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    looks.Restart(kB, {{shard, {.points = {1}}}});
    const JobId id = looks.Look();
    world.node(kB).copies = world.node(kA).copies;
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_EQ(world.uploads, 0U);
  });
}

TEST(Refill, NeedsAnotherOwnerThatIsUpAndNotSuspected) {
  InWorld([](World& world) {
    const ShardId only = world.AddShard({kB}, 10);
    const ShardId both = world.AddShard({kA, kB}, 10);
    const ShardId late = world.AddShard({kB, kC}, 10);
    Looks looks(world);
    world.Crash(kC, seconds(5));
    looks.Restart(kA, {{both, {.points = {1, 2}}}});
    looks.Restart(kB);
    EXPECT_EQ(looks.Look(), JobId()) << "A is suspected too";
    world.RunFor(seconds(6));
    const JobId id = looks.Look();
    EXPECT_EQ(TaskOf(world, id).shard, late);
    EXPECT_EQ(ResultOf(world, id), TaskResult::kDone);
    EXPECT_THAT(world.Owners(only), ElementsAre(kB));
  });
}

TEST(Refill, NeverDisownsACopyThatFailedToOpen) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    world.node(kB).unopened = {shard};
    looks.Restart(kB);
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kRefused);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
    EXPECT_EQ(looks.Look(), JobId());
    EXPECT_EQ(looks.lacking[kB], 1U);
    world.node(kB).unopened.clear();
    looks.Restart(kB);
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kDone);
  });
}

TEST(Refill, DoesNotUndoADropThatAnOwnerHasMissed) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    world.node(kB).copies.erase(shard);
    for (int look = 0; look < 3; ++look) {
      world.RunFor(seconds(15));
      EXPECT_EQ(looks.Look(), JobId());
    }
    EXPECT_EQ(looks.lacking[kB], 1U);
    looks.Restart(kB);
    EXPECT_EQ(looks.Look(), JobId()) << "the copy was gone before the restart";
  });
}

TEST(Refill, FollowsARestartThatIsNoticedAfterTheListing) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    world.node(kB).copies.erase(shard);
    EXPECT_EQ(looks.Look(), JobId());
    looks.Restart(kB, {{shard, {.points = {1}}}});
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kDone);
  });
}

TEST(Refill, StopsAtTheCapacity) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    world.Commit(model::SetNodeLabels{kB, {{"capacity", "15"}}, {}});
    Looks looks(world);
    looks.Restart(kB);
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kRefused);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
    EXPECT_EQ(looks.Look(), JobId());
  });
}

TEST(Refill, DoesNotMergeFilesThatReappear) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    const auto volume = world.node(kB).copies;
    Looks looks(world);
    looks.Restart(kB);
    const JobId id = looks.Look();
    world.RunFor(seconds(1));
    ASSERT_THAT(world.Owners(shard), ElementsAre(kA));
    world.node(kA).copies[shard].points.erase(1);
    looks.Restart(kB, volume);
    looks.Look();
    EXPECT_EQ(ResultOf(world, id), TaskResult::kRefused);
    world.RunFor(seconds(130));
    EXPECT_EQ(looks.Look(), JobId());
    EXPECT_FALSE(world.node(kA).copies[shard].points.contains(1));
    EXPECT_EQ(world.node(kB).copies[shard].points.size(), 10U);
    EXPECT_EQ(model::CopyRecordsOf(world.cluster()).Find(shard, kB), nullptr);
  });
}

TEST(Refill, IsRepeatedAfterTheNodeHasFailed) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kB}, 10);
    Looks looks(world);
    looks.Restart(kB);
    const JobId first = looks.Look();
    world.RunFor(seconds(1));
    world.Crash(kB, seconds(100));
    world.RunFor(seconds(90));
    EXPECT_EQ(TaskOf(world, first).result, TaskResult::kNodeFailed);
    EXPECT_EQ(looks.Look(), JobId());
    world.RunFor(seconds(15));
    EXPECT_EQ(ResultOf(world, looks.Look()), TaskResult::kDone);
    EXPECT_THAT(world.Owners(shard), ElementsAre(kA, kB));
    EXPECT_EQ(looks.Look(), JobId());
  });
}

TEST(Readiness, NamesWhyANodeIsOut) {
  using enum Readiness;
  for (const auto& [node, expected] : {std::pair(NodeFitness{kB}, kOk),
                                       {{.node = kB, .is_draining = true}, kDraining},
                                       {{.node = kB, .is_starting = true}, kStarting},
                                       {{.node = kB, .lacking = 1}, kIncomplete},
                                       {{.node = kB, .is_hung = true}, kHung},
                                       {{.node = kB, .is_down = true}, kDown},
                                       {{.node = kB, .is_detached = true}, kUnknown},
                                       {{kC}, kUnknown}}) {
    EXPECT_EQ(DecideReadiness({{kA}, node}, kB), expected) << Name(expected);
    EXPECT_EQ(GetsClients(expected), expected == kOk);
  }
}

TEST(Readiness, KeepsTheBestRunningNodeIn) {
  const std::vector<NodeFitness> nodes{
      {.node = kA, .lacking = 2}, {.node = kB, .lacking = 1}, {.node = kC, .is_down = true}};
  EXPECT_EQ(DecideReadiness(nodes, kA), Readiness::kIncomplete);
  EXPECT_EQ(DecideReadiness(nodes, kB), Readiness::kLast);
  EXPECT_EQ(DecideReadiness({nodes[2]}, kC), Readiness::kLast);
  EXPECT_EQ(DecideReadiness({}, kA), Readiness::kLast);
}

}  // namespace
}  // namespace almanac::server::job_test
