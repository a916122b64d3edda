// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Jobs on shards that take minutes to copy, while clients write to them.
#include <algorithm>
#include <deque>

#include "model/conditions/doubts.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

constexpr std::uint64_t kTenGigabytes = 10'000'000'000;

model::ShardTask LargeMove(ShardId shard, NodeId from, NodeId to) {
  return {.shard = shard, .source = from, .destination = to, .bytes = kTenGigabytes};
}

/// Writes two points a second to each shard, and looks for owners that lack one after five seconds.
class BusyClient {
 public:
  /// The writes to one shard take `percent` of merge-write-rate.
  BusyClient(World& world, std::vector<ShardId> shards, int percent)
      : world_(world), shards_(std::move(shards)) {
    world.upload_time_min = seconds(100);
    world.slow.value_time = kPause * percent / 100;
    world.large_gap = 50;
  }

  void RunToEnd(JobId job) {
    for (int i = 0; i < 10'000 && !model::HasEnded(JobOf(world_, job).state); ++i) {
      for (const ShardId shard : shards_) Step(shard);
      world_.RunFor(kPause);
    }
    EXPECT_EQ(JobOf(world_, job).state, JobState::kDone) << world_.driver().Activity(job)[0];
    EXPECT_EQ(world_.MissingPoints(), 0U);
    EXPECT_EQ(unmarked_gaps_, 0);
    for (const ShardId shard : shards_) {
      EXPECT_EQ(model::DoubtsAsOf(world_.cluster(), shard), LogIndex());
    }
  }

  bool has_seen_mark = false;

 private:
  static constexpr std::chrono::milliseconds kPause{500};

  void Step(ShardId shard) {
    world_.Write(shard, Duration());
    const bool is_marked = model::DoubtsAsOf(world_.cluster(), shard) != LogIndex();
    has_seen_mark = has_seen_mark || is_marked;
    std::deque<std::uint64_t>& newest = newest_[shard];
    newest.push_back(0);
    for (const NodeId owner : world_.Owners(shard)) {
      const auto& points = world_.node(owner).copies[shard].points;
      if (!points.empty()) newest.back() = std::max(newest.back(), points.back());
    }
    if (std::ssize(newest) <= seconds(5) / kPause) return;
    for (const NodeId owner : world_.Owners(shard)) {
      const bool has_point = world_.node(owner).copies[shard].points.contains(newest.front());
      if (!has_point && !is_marked) ++unmarked_gaps_;
    }
    newest.pop_front();
  }

  World& world_;
  std::vector<ShardId> shards_;
  std::map<ShardId, std::deque<std::uint64_t>> newest_;  ///< The last point at each recent step.
  int unmarked_gaps_ = 0;
};

TEST(BusyMoves, ANewOwnerJoinsOnlyAfterAShortRound) {
  for (const double compaction_chance : {0.0, 0.25}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      BusyClient client(world, {shard}, 45);
      world.slow.compaction_chance = compaction_chance;
      world.slow.compacted_file_time = seconds(4);
      client.RunToEnd(StartTask(world, LargeMove(shard, kA, kB)));
      EXPECT_FALSE(client.has_seen_mark);
      EXPECT_EQ(world.uploads, 1U);
      EXPECT_LE(world.slow.rounds, 18U);
    });
  }
}

TEST(BusyMoves, AnOutrunCopyJoinsAtOnceAndIsMarkedAcrossAnElection) {
  for (const bool has_election : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      BusyClient client(world, {shard}, 200);
      if (has_election) AtStep(world, TaskStep::kAdmit, [&] { world.ChangeLeader(); });
      client.RunToEnd(StartTask(world, LargeMove(shard, kA, kB)));
      EXPECT_TRUE(client.has_seen_mark);
      EXPECT_EQ(world.slow.rounds, 1U);
      EXPECT_EQ(world.uploads, 1U) << "the writes during the job have sent it back to `clear`";
    });
  }
}

TEST(BusyMoves, AnElectionJustAfterTheJoinMarksTheCopy) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA, kC}, 10);
    BusyClient client(world, {shard}, 45);
    AtStep(world, TaskStep::kAdmit, [&] {
      world.comparison_time = seconds(100);  // The new leader must read both copies again.
      world.ChangeLeader();
    });
    client.RunToEnd(StartTask(world, LargeMove(shard, kA, kB)));
    EXPECT_TRUE(client.has_seen_mark);
  });
}

TEST(BusyMoves, ShardsThatWouldOutrunASharedRateTakeTurns) {
  InWorld([](World& world) {
    const std::vector shards{world.AddShard({kA}, 10), world.AddShard({kA}, 10)};
    BusyClient client(world, shards, 48);
    const model::StartJob job{
        .tasks = {LargeMove(shards[0], kA, kB), LargeMove(shards[1], kA, kC)}};
    client.RunToEnd(JobId(world.Commit(job).value));
    EXPECT_FALSE(client.has_seen_mark);
  });
}

TEST(BusyMoves, ADatabaseJoinsOnlyWhenAllItsCopiesAreFresh) {
  testing::sim::InShardWorld(1, 4, [](World& world) {
    const NodeId fourth(4);
    const ShardId shard = world.AddShard({kA, kB}, 10);
    BusyClient client(world, {shard}, 24);
    model::StartJob job{.kind = model::JobKind::kRebalance,
                        .tasks = {LargeMove(shard, kA, kC), LargeMove(shard, kB, fourth)}};
    job.moves = {{model::FindShard(world.cluster(), shard).database->name, {kC, fourth}, {kA, kB}}};
    for (model::ShardTask& task : job.tasks) task.move = 1;
    client.RunToEnd(JobId(world.Commit(job).value));
    EXPECT_FALSE(client.has_seen_mark);
  });
}

/// Merging these points takes 40 s.
void Backfill(World& world, ShardId shard) {
  world.slow.value_time = std::chrono::milliseconds(200);
  for (int i = 0; i < 200; ++i) world.Write(shard, Duration());
}

void RunUntilTaskIs(World& world, JobId job,
                    const std::function<bool(const model::ShardTask&)>& is) {
  for (int i = 0; i < 10'000 && !is(TaskOf(world, job)); ++i)
    world.RunFor(std::chrono::milliseconds(50));
  EXPECT_TRUE(is(TaskOf(world, job)));
}

TEST(BusyMoves, OneBackfillDoesNotOutrunARound) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    world.on_uploaded = [&] { Backfill(world, shard); };
    const JobId job = StartMove(world, shard);
    RunUntilTaskIs(world, job, [](const auto& task) { return task.step >= TaskStep::kAdmit; });
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(BusyMoves, ALateWriteIsMergedDuringTheGraceWhichThenBeginsAgain) {
  for (const bool has_write : {false, true}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      model::StartJob start{.tasks = {LargeMove(shard, kA, kB)}};
      start.grace = Duration(seconds(60)).count();
      for (int i = 0; has_write && i < 100; ++i) world.Write(shard, seconds(8));
      const JobId job(world.Commit(start).value);
      RunUntilTaskIs(world, job, [](const auto& task) { return task.step == TaskStep::kCatchUp; });
      world.RunFor(seconds(12));
      EXPECT_EQ(world.merged_values, has_write ? 100U : 0U);
      EXPECT_EQ(world.MissingPoints(), 0U);
      // Another merge of the unchanged copy would outlast the grace.
      world.comparison_time = seconds(100);
      world.RunFor(seconds(has_write ? 56 : 47));
      world.comparison_time = Duration();
      EXPECT_THAT(world.driver().Activity(job)[0], HasSubstr("move-grace"));
      EXPECT_EQ(TaskOf(world, job).step, TaskStep::kCatchUp);
      world.RunFor(seconds(6));
      EXPECT_EQ(TaskOf(world, job).step, TaskStep::kRetire);
    });
  }
}

TEST(BusyMoves, ADatabaseJoinsOnlyWithTheBackfillOfAnIdleCopy) {
  InWorld([](World& world) {
    const ShardId idle = world.AddShard({kA}, 10);
    const std::string database = model::FindShard(world.cluster(), idle).database->name;
    world.Commit(model::CreateShardGroup{database, "rp", Duration(hours(1000)).count()});
    const ShardId current = idle.Next();
    for (const NodeId node : {kB, kC}) world.Commit(model::RemoveShardOwner{current, node});
    world.node(kA).copies[current].points = {1};
    world.RunFor(seconds(10));
    world.comparison_time = std::chrono::milliseconds(200);
    model::StartJob start{.kind = model::JobKind::kRebalance,
                          .tasks = {LargeMove(idle, kA, kB), LargeMove(current, kA, kB)}};
    start.moves = {{database, {kB}, {kA}}};
    for (model::ShardTask& task : start.tasks) task.move = 1;
    const JobId job(world.Commit(start).value);
    RunUntilTaskIs(world, job,
                   [](const auto& task) { return task.wait == model::TaskWait::kReady; });
    for (const ShardId shard : {idle, current}) Backfill(world, shard);
    RunUntilTaskIs(world, job, [](const auto& task) { return task.step >= TaskStep::kAdmit; });
    EXPECT_THAT(world.Owners(idle), ElementsAre(kA, kB));
    EXPECT_EQ(world.MissingPoints(), 0U);
  });
}

TEST(BusyMoves, AMarkedCopyTakesOverwritesFromASoundOwnerIfItsSourceStaysDown) {
  for (const bool is_sound : {true, false}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      world.on_uploaded = [&] { world.Write(shard, Duration()); };
      AtStep(world, TaskStep::kAdmit, [&] {
        // The overwrite has missed either the new owner, or one for which handoff is queued.
        for (const NodeId node : {kA, is_sound ? kC : kB})
          world.node(node).copies[shard].values[1] = 7;
        if (!is_sound) world.node(kB).queues[{kC, shard}].is_kept = true;
        world.Crash(kA, hours(1));
        world.ChangeLeader();
      });
      const JobId job = StartMove(world, shard);
      RunUntilTaskIs(world, job,
                     [&](const auto& task) { return task.step == TaskStep::kFinished; });
      EXPECT_EQ(TaskOf(world, job).result, TaskResult::kFilesKept);
      EXPECT_EQ(world.node(kB).copies[shard].ValueOf(1), 7U);
    });
  }
}

TEST(BusyMoves, AnUploadIsCheckedAgainAfterItsRounds) {
  InWorld([](World& world) {
    const ShardId shard = world.AddShard({kA}, 10);
    BusyClient client(world, {shard}, 45);
    const JobId job = StartTask(world, LargeMove(shard, kA, kB));
    for (int i = 0; i < 1000 && world.slow.rounds == 0; ++i) {
      world.Write(shard, Duration());
      world.RunFor(seconds(1));
    }
    // Only the source gets this delete.
    auto& copy = world.node(kA).copies[shard];
    copy.deleted = copy.points.First(1);
    copy.points -= copy.deleted;
    for (int i = 0; i < 300 && Holds(world, kB, shard); ++i) world.RunFor(seconds(1));
    EXPECT_FALSE(Holds(world, kB, shard));
    EXPECT_EQ(TaskOf(world, job).step, TaskStep::kCopy);
  });
}

TEST(BusyMoves, AJobVerifiesAShardAtRestUnlessAnIndexLacksSeries) {
  for (const bool is_indexed : {true, false}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddShard({kA, kC}, 10);
      world.Verify(/*repairs=*/false);
      AtStep(world, TaskStep::kDelete,
             [&] { world.node(kB).copies[shard].unindexed = is_indexed ? 0 : 1; });
      EXPECT_EQ(ResultOf(world, StartTask(world, LargeMove(shard, kA, kB))), TaskResult::kDone);
      world.RunFor(std::chrono::milliseconds(100));
      EXPECT_EQ(world.TakeCensus()->shards->verified, is_indexed ? 1U : 0U);
    });
  }
}

}  // namespace
}  // namespace almanac::supervisor::job_test
