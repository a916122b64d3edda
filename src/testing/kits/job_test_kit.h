// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Starts and follows shard jobs in a simulated cluster, the ShardWorld.
//
// Layer: testing.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/jobs/copy_records.h"
#include "testing/sim/shard_world.h"

namespace almanac::supervisor::job_test {

using model::JobId;
using model::JobState;
using model::TaskKind;
using model::TaskResult;
using model::TaskStep;
using std::chrono::hours;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::sim::PointSet;
using World = testing::sim::ShardWorld;

inline constexpr NodeId kA(1);
inline constexpr NodeId kB(2);
inline constexpr NodeId kC(3);

inline void InWorld(const std::function<void(World&)>& body) {
  testing::sim::InShardWorld(1, 3, body);
}

inline JobId StartTask(World& world, model::ShardTask task, std::vector<NodeId> absent = {}) {
  return JobId(
      world.Commit(model::StartJob{.tasks = {std::move(task)}, .absent = std::move(absent)}).value);
}
inline JobId StartMove(World& world, ShardId shard) {
  return StartTask(world, {shard, TaskKind::kMove, kA, kB});
}
inline model::ShardJob JobOf(World& world, JobId id) {
  return *model::FindJob(world.cluster(), id);
}
inline model::ShardTask TaskOf(World& world, JobId id) { return *JobOf(world, id).tasks.at(0); }

/// Runs the simulation until the job ends, and returns the result of its first task. It runs for at
/// most 50 s, so that the first periodic sweep of leftover copies does not interfere.
inline TaskResult ResultOf(World& world, JobId id) {
  for (int i = 0; i < 50 && !model::HasEnded(JobOf(world, id).state); ++i) world.RunFor(seconds(1));
  EXPECT_EQ(TaskOf(world, id).step, TaskStep::kFinished) << world.driver().Activity(id)[0];
  return TaskOf(world, id).result;
}
inline void AtStep(World& world, TaskStep step, std::function<void()> action) {
  world.on_step = [step, action = std::move(action)](const model::AdvanceTask& taken) {
    if (taken.to == step) action();
  };
}
/// Stops the census, so that `listings` counts only those of the jobs from now on.
inline void CountListingsOfJobs(World& world) {
  world.tick = [](Supervisor& leader) { leader.jobs().Tick(); };
  world.listings = 0;
}
inline bool Holds(World& world, NodeId node, ShardId shard) {
  return world.node(node).copies.contains(shard);
}

}  // namespace almanac::supervisor::job_test
