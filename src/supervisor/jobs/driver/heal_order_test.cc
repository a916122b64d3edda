// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// An overdue heal of large shards spends its time on uploads, and verifies only afterwards.
#include <algorithm>
#include <string_view>

#include "model/conditions/observations.h"
#include "model/placement/homes.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

constexpr std::size_t kHealedShards = 10;

/// The shards belong to one database, which is kept together on A and B.
JobId StartHealOfLargeShards(World& world) {
  constexpr std::int64_t kHour = Duration(hours(1)).count();
  world.Commit(model::CreateDatabase{"d", model::RetentionPolicySpec{"rp", 0, kHour, 2}});
  world.Commit(model::SetPlacementRule{"d", model::PlacementRule::kTogether, {kA, kB}});
  model::StartJob job{.kind = model::JobKind::kHeal, .absent = {kB}};
  job.moves.push_back({"d", {kA, kC}, {kA, kB}});
  while (job.tasks.size() < kHealedShards) {
    world.Commit(model::CreateShardGroup{"d", "rp", std::ssize(job.tasks) * kHour});
    model::ShardTask task{world.cluster().public_state().max_shard_id, TaskKind::kAdd, kA, kC, kB};
    task.bytes = 1 << 30;
    task.move = 1;
    world.node(kA).copies[task.shard].points = {1, 2, 3};
    job.tasks.insert(job.tasks.begin(), task);
  }
  world.Crash(kB, hours(1));
  return JobId(world.Commit(job).value);
}

TEST(HealOrder, NoCopyIsReadDuringAnUploadToItsNodeOrVerifiedBeforeTheLastJoin) {
  InWorld([](World& world) {
    world.Verify(/*repairs=*/false);
    world.upload_time_min = seconds(20);
    world.comparison_time = seconds(1);
    const JobId job = StartHealOfLargeShards(world);
    const auto is_any = [&](std::string_view start) {
      return std::ranges::any_of(world.driver().Activity(job), [&](const auto& activity) {
        return activity.second.starts_with(start);
      });
    };
    const auto count_joined = [&] {
      std::size_t joined = 0;
      JobOf(world, job).tasks.ForEach([&](const auto& task) {
        joined += task->step > TaskStep::kCopy ? 1U : 0U;
      });
      return joined;
    };
    bool was_overdue = false;
    std::size_t deferred = 0;
    for (int tick = 0; tick < 20'000 && count_joined() < kHealedShards; ++tick) {
      ASSERT_FALSE(is_any("copying files") && is_any("comparing"));
      ASSERT_FALSE(is_any("verifying"));
      was_overdue = count_joined() > 0;
      deferred = std::max(deferred, world.driver().ShardsToVerify().size());
      world.RunFor(std::chrono::milliseconds(50));
    }
    EXPECT_TRUE(was_overdue);
    EXPECT_GT(deferred, 0U);
    EXPECT_EQ(ResultOf(world, job), TaskResult::kDone);
    world.RunFor(seconds(60));
    EXPECT_TRUE(world.driver().ShardsToVerify().empty());
    JobOf(world, job).tasks.ForEach([&](const auto& task) {
      EXPECT_NE(model::ObservationsOf(world.cluster()).verdicts.Find(task->shard), nullptr);
    });
  });
}

}  // namespace
}  // namespace almanac::supervisor::job_test
