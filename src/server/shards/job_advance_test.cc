// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/job_advance.h"

#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace almanac::server {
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

}  // namespace
}  // namespace almanac::server
