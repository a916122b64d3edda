// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The probes of many tasks share their listings, and none relies on a listing that proves nothing.
#include <set>

#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// Enough for the probes to wait.
constexpr std::size_t kProbedShards = 12;

JobId StartCopies(World& world, std::size_t count) {
  model::StartJob job;
  for (std::size_t i = 0; i < count; ++i) {
    job.tasks.push_back({world.AddShard({kA}, 5), TaskKind::kAdd, kA, kB});
  }
  world.upload_time_max = std::chrono::milliseconds(20);
  return JobId(world.Commit(job).value);
}

std::set<std::size_t> TasksAt(World& world, JobId id, TaskStep step) {
  std::set<std::size_t> found;
  const model::ShardJob job = JobOf(world, id);
  for (std::size_t i = 0; i < job.tasks.size(); ++i) {
    if (job.tasks.at(i)->step == step) found.insert(i);
  }
  return found;
}

/// Runs until several probes have created their copies, and wait. Returns one of their shards.
ShardId AwaitWaitingProbes(World& world, JobId id) {
  for (int i = 0; i < 3000; ++i) {
    world.RunFor(std::chrono::milliseconds(10));
    std::vector<ShardId> waiting;
    for (const std::size_t position : TasksAt(world, id, TaskStep::kClear)) {
      const ShardId shard = JobOf(world, id).tasks.at(position)->shard;
      if (Holds(world, kB, shard)) waiting.push_back(shard);
    }
    if (waiting.size() >= 3) return waiting[1];
  }
  ADD_FAILURE() << "no probe has waited";
  return {};
}

void AwaitEndOfCopies(World& world, JobId id) {
  for (int i = 0; i < 600 && !model::HasEnded(JobOf(world, id).state); ++i)
    world.RunFor(seconds(1));
  ASSERT_TRUE(model::HasEnded(JobOf(world, id).state));
}

TEST(Probes, ShareTheirListingsAndKeepTheOrderOfTheTasks) {
  for (const std::size_t count : {30U, 300U}) {
    InWorld([count](World& world) {
      std::vector<std::size_t> joined;
      world.on_step = [&](const model::AdvanceTask& step) {
        if (step.to == TaskStep::kAdmit) joined.push_back(step.task);
      };
      const JobId id = StartCopies(world, count);
      CountListingsOfJobs(world);
      AwaitEndOfCopies(world, id);
      EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
      EXPECT_EQ(world.MissingPoints(), 0U);
      EXPECT_LE(world.listings, 5 + count / 10);
      ASSERT_EQ(joined.size(), count);
      EXPECT_LE(joined.front(), 1U) << "two tasks copy at once";
    });
  }
}

TEST(Probes, ThatHaveWaitedStillObeyTheLimitOnCopies) {
  InWorld([](World& world) {
    model::StartJob job;
    for (std::size_t i = 0; i < 60; ++i) {
      job.tasks.push_back({world.AddShard({kA}, 5), TaskKind::kAdd, kA, kB});
    }
    const JobId id(world.Commit(job).value);
    std::size_t most = 0;
    world.on_uploaded = [&] {
      const auto activity = world.driver().Activity(id);
      std::set<std::size_t> copying = TasksAt(world, id, TaskStep::kCopy);
      std::erase_if(copying, [&](std::size_t position) {
        return activity.at(position) == "waiting for other shards to be copied";
      });
      most = std::max(most, copying.size());
    };
    AwaitEndOfCopies(world, id);
    EXPECT_GE(most, 1U);
    EXPECT_LE(most, server::ShardsConfig().concurrent_shards);
  });
}

TEST(Probes, ThatWaitLeaveNoCopyIfTheirJobIsCancelled) {
  InWorld([](World& world) {
    const JobId id = StartCopies(world, kProbedShards);
    const ShardId shard = AwaitWaitingProbes(world, id);
    for (std::size_t i = 0; i < kProbedShards; ++i) world.Commit(model::CancelTask{id, i});
    AwaitEndOfCopies(world, id);
    EXPECT_FALSE(Holds(world, kB, shard));
  });
}

TEST(Probes, ThatWaitNeverClaimPointsThatHaveAppeared) {
  enum class Event : std::uint8_t { kNone, kRestart, kElection, kCancellation };
  for (const Event event :
       {Event::kNone, Event::kRestart, Event::kElection, Event::kCancellation}) {
    InWorld([event](World& world) {
      const JobId id = StartCopies(world, kProbedShards);
      const ShardId shard = AwaitWaitingProbes(world, id);
      world.node(kB).copies[shard].points = {9999};
      if (event == Event::kRestart) world.Crash(kB, std::chrono::milliseconds(1));
      if (event == Event::kElection) world.ChangeLeader();
      for (std::size_t i = 0; i < kProbedShards && event == Event::kCancellation; ++i) {
        world.Commit(model::CancelTask{id, i});
      }
      AwaitEndOfCopies(world, id);
      EXPECT_THAT(world.node(kB).copies[shard].points.List(), ElementsAre(9999));
      EXPECT_THAT(world.Owners(shard), ElementsAre(kA));
    });
  }
}

TEST(Probes, DoNotOutlastTheProcessThatCreatedTheirCopies) {
  for (const bool restarts : {false, true}) {
    InWorld([restarts](World& world) {
      const JobId id = StartCopies(world, kProbedShards);
      AwaitWaitingProbes(world, id);
      if (restarts) world.Crash(kB, std::chrono::milliseconds(1));
      AwaitEndOfCopies(world, id);
      EXPECT_EQ(JobOf(world, id).state, JobState::kDone);
      EXPECT_EQ(world.MissingPoints(), 0U);
      auto steps = world.driver().measurements().steps;
      EXPECT_EQ(steps[TaskStep::kClear].retries >= 2, restarts);
    });
  }
}

}  // namespace
}  // namespace almanac::supervisor::job_test
