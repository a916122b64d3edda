// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/job_advance.h"

#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace almanac::supervisor {
namespace {

using model::TaskStep;

JobAdvance AdvanceAt(const std::vector<std::pair<TaskStep, std::uint64_t>>& steps) {
  std::vector<model::Ref<model::ShardTask>> tasks;
  tasks.reserve(steps.size());
  for (const auto& [step, bytes] : steps) {
    tasks.emplace_back(model::ShardTask{.bytes = bytes, .step = step});
  }
  return AdvanceOf({.tasks = model::ShardTasks::FromVector(std::move(tasks))});
}

TEST(JobAdvance, CountsTasksThatAreUnderWay) {
  EXPECT_EQ(AdvanceAt({{TaskStep::kQueued, 5}}).running, 0U);
  const JobAdvance advance = AdvanceAt({{TaskStep::kQueued, 100}, {TaskStep::kCatchUp, 300}});
  EXPECT_EQ(advance.running, 1U);
  EXPECT_EQ(advance.percent, (30U + 45U) / 2);
}

TEST(JobAdvance, RisesWithEachStepAndEndsAtAHundred) {
  for (const std::uint64_t bytes : {0UL, 1UL << 50U}) {
    std::uint64_t before = 0;
    for (const TaskStep step :
         {TaskStep::kAdmit, TaskStep::kCatchUp, TaskStep::kRetire, TaskStep::kDelete}) {
      const std::uint64_t percent = AdvanceAt({{step, bytes}}).percent;
      EXPECT_GT(percent, std::exchange(before, percent));
      EXPECT_LT(percent, 100U);
    }
    EXPECT_EQ(AdvanceAt({{TaskStep::kFinished, bytes}}).percent, 100U);
  }
}

TEST(JobAdvance, EstimatesTheTimeLeftOnlyFromTasksThatSucceeded) {
  using model::TaskResult;
  const auto left_after_a_minute = [](const std::vector<TaskResult>& results) {
    std::vector<model::Ref<model::ShardTask>> tasks;
    tasks.reserve(results.size());
    for (const TaskResult result : results) {
      const TaskStep step = result == TaskResult::kNone ? TaskStep::kCopy : TaskStep::kFinished;
      tasks.emplace_back(model::ShardTask{.bytes = 100, .step = step, .result = result});
    }
    return SecondsLeft({.tasks = model::ShardTasks::FromVector(std::move(tasks))},
                       WallTime{60'000'000'000});
  };
  EXPECT_EQ(left_after_a_minute({TaskResult::kRefused, TaskResult::kCancelled, TaskResult::kNone}),
            std::nullopt);
  EXPECT_EQ(left_after_a_minute({TaskResult::kDone, TaskResult::kNone}), 60U);
  EXPECT_EQ(left_after_a_minute({TaskResult::kRefused, TaskResult::kDone, TaskResult::kNone}), 60U);
}

TEST(JobAdvance, TasksThatWaitSideBySideShortenTheTimeLeft) {
  std::vector<model::Ref<model::ShardTask>> tasks;
  tasks.reserve(10);
  tasks.emplace_back(
      model::ShardTask{.step = TaskStep::kFinished, .result = model::TaskResult::kDone});
  for (int i = 0; i < 9; ++i) tasks.emplace_back(model::ShardTask{.step = TaskStep::kRetire});
  // 82 % of the work has taken two minutes.
  EXPECT_EQ(SecondsLeft({.tasks = model::ShardTasks::FromVector(std::move(tasks))},
                        WallTime{120'000'000'000}),
            26U);
}

TEST(JobAdvance, BytesGiveAPercentageARateAndTheTimeLeft) {
  std::vector<model::Ref<model::ShardTask>> tasks;
  tasks.emplace_back(model::ShardTask{.kind = model::TaskKind::kMove,
                                      .destination = NodeId(2),
                                      .bytes = 1000,
                                      .step = TaskStep::kCopy});
  const model::ShardJob job{.tasks = model::ShardTasks::FromVector(std::move(tasks))};
  JobTransfers transfers;
  Instant now;
  const auto run = [&](int seconds, std::uint64_t rate) {
    for (int i = 0; i < seconds; ++i) {
      transfers.timer.Sample(transfers.bytes_read += rate, now += std::chrono::seconds(1));
    }
    transfers.tasks[0] = {TaskStep::kCopy, transfers.bytes_read};
    return EstimateTransfers(job, transfers).value_or(JobRate());
  };
  EXPECT_EQ(run(60, 0).bytes_per_second, 0U);
  EXPECT_EQ(run(5, 100).bytes_per_second, 100U) << "the wait does not count";
  EXPECT_EQ(AdvanceOf(job, transfers).percent, 22U);
  EXPECT_EQ(run(0, 0).time_left, std::chrono::seconds(5 + 10 + 20));
  transfers.costs[TaskStep::kRetire] = {.shard_bytes = 3000, .bytes_read = 18000};
  EXPECT_EQ(run(0, 0).time_left, std::chrono::seconds(5 + 10 + 50))
      << "earlier proofs have read more";
  EXPECT_EQ(run(20, 100).time_left, std::chrono::seconds(10 + 50));
  EXPECT_EQ(AdvanceOf(job, transfers).percent, 45U);
  EXPECT_EQ(run(5, 0).bytes_per_second, 0U);
}

TEST(JobAdvance, AJobThatReadsAgainOrTooMuchHasNoTimeLeft) {
  constexpr std::uint64_t kBytes = 450'000'000;
  const model::ShardTask running{.kind = model::TaskKind::kMove,
                                 .destination = NodeId(2),
                                 .bytes = kBytes,
                                 .step = TaskStep::kCopy};
  std::vector<model::Ref<model::ShardTask>> tasks;
  tasks.emplace_back(running);
  tasks.emplace_back(
      model::ShardTask{.step = TaskStep::kFinished, .result = model::TaskResult::kDone});
  JobTransfers transfers;
  for (int second = 1; second <= 5; ++second) {
    transfers.timer.Sample(transfers.bytes_read += 1000, Instant() + std::chrono::seconds(second));
  }
  const auto has_time_left = [&](JobTransfers::Task task) {
    const model::ShardJob job{.tasks = model::ShardTasks::FromVector(tasks)};
    transfers.tasks[0] = task;
    const JobRate rate = EstimateTransfers(job, transfers).value_or(JobRate());
    EXPECT_GT(rate.bytes_per_second, 0U);
    EXPECT_EQ(SecondsLeft(job, WallTime{1}, transfers).has_value(), rate.time_left.has_value());
    return rate.time_left.has_value();
  };
  EXPECT_TRUE(has_time_left({TaskStep::kCopy, kBytes / 2}));
  EXPECT_FALSE(has_time_left({.step = TaskStep::kCopy, .position = kBytes, .reads_again = true}));
  EXPECT_FALSE(has_time_left({TaskStep::kCopy, 18 * kBytes}));
  for (int i = 0; i < 100; ++i) tasks.emplace_back(running);
  EXPECT_TRUE(has_time_left({TaskStep::kCopy, 18 * kBytes})) << "one shard of many";
}

}  // namespace
}  // namespace almanac::supervisor
