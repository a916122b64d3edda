// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs seeds of the job simulation (testing/sim/job_scenario.h). ALMANAC_FIRST_SEED and
// ALMANAC_SEEDS select them; a single seed prints its trace. No seed begins after ALMANAC_SECONDS.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/conditions/evidence.h"
#include "supervisor/fitness/judge.h"
#include "testing/kits/job_test_kit.h"
#include "testing/sim/job_scenario.h"
#include "testing/sim/sim_disks.h"

namespace almanac::testing::sim {
namespace {

/// So many seeds reach every kind of job, and each step of a move with each fault.
constexpr std::uint64_t kSeedsForCoverage = 6480;
constexpr std::uint64_t kUsualSeeds = 80;

std::uint64_t Setting(const char* name, std::uint64_t fallback) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): one thread.
  return value != nullptr ? std::stoull(value) : fallback;
}

/// The usual number of seeds completes each of these.
std::vector<std::string> Claims(bool is_full) {
  std::vector<std::string> claims;
  for (const std::string job : {"rebalance", "drain", "heal", "repair"})
    claims.push_back("job " + job + ": done");
  for (const std::string task : {"move", "add", "drop", "repair", "refill"})
    claims.push_back("task " + task + ": done");
  for (const std::string fault : {"restart", "lost-log", "new-disk", "old-disk", "removal",
                                  "cancel", "new-leader", "clock-jump"})
    claims.push_back("fault " + fault);
  if (!is_full) return claims;
  for (const std::string job : {"move", "compare", "copy", "remove", "sweep"})
    claims.push_back("job " + job + ": done");
  claims.insert(claims.end(),
                {"task compare: done", "task retire: done", "task erase: done", "late write"});
  return claims;
}

void ExpectEveryAim(const std::set<std::string>& aims) {
  const auto expect = [&](const std::string& item) { EXPECT_TRUE(aims.contains(item)) << item; };
  for (const std::string step : {"clear", "copy", "join", "catch-up", "retire"}) {
    for (const char* fault : {"cancel", "new-leader", "clock-jump"})
      expect(fault + (" job " + step));
    for (const char* fault : {"restart", "lost-log", "new-disk", "old-disk", "removal"}) {
      for (const char* role : {" source ", " destination ", " other "})
        expect(fault + (role + step));
    }
  }
}

TEST(JobFaults, NoJobActsOnEvidenceFromAnotherDisk) {
  const std::uint64_t first = Setting("ALMANAC_FIRST_SEED", 1);
  const std::uint64_t seeds = Setting("ALMANAC_SEEDS", kUsualSeeds);
  const SystemClock clock;
  const Deadline deadline = clock.Now() + std::chrono::seconds(Setting("ALMANAC_SECONDS", 86'400));
  std::map<std::string, std::vector<std::string>> found;
  Coverage coverage;
  std::set<std::string> aims;
  std::uint64_t count = 0;
  for (; count < seeds && clock.Now() < deadline; ++count) {
    ScenarioResult result = RunJobScenario(first + count, seeds == 1 ? &std::cout : nullptr);
    for (const auto& [kind, times] : result.coverage) coverage[kind] += times;
    aims.merge(result.aims);
    for (const auto& [kind, where] : result.violations) {
      found[kind].push_back("seed " + std::to_string(first + count) + ", " + where);
    }
  }
  std::cout << "Ran " << count << " seeds from " << first << ".\n";
  for (const auto& [kind, cases] : found) {
    ADD_FAILURE() << kind << ": " << cases.size() << " times; first " << cases.front() << "; last "
                  << cases.back();
  }
  const std::string unreached = ReportUnreached(coverage, Claims(count >= kSeedsForCoverage));
  EXPECT_TRUE(unreached.empty() || count < kUsualSeeds) << unreached;
  if (count >= kSeedsForCoverage) {
    ExpectEveryAim(aims);
  } else {  // This line fails job_seeds_test.
    std::cout << "Coverage was not checked; that needs " << kSeedsForCoverage << " seeds.\n";
  }
}

using model::DiskKind;
using supervisor::job_test::InWorld;
using supervisor::job_test::kA;
using supervisor::job_test::kB;
using supervisor::job_test::kC;

void RestartOn(ShardWorld& world, SimDisks& disks, NodeId node, DiskKind kind) {
  disks.Restart(node, kind, Duration());
  for (; !disks.is_settled(); disks.Tick()) world.RunFor(std::chrono::milliseconds(50));
}

TEST(Evidence, IsRejectedOnlyAfterAChangeOfADiskThatItInvolves) {
  for (const DiskKind kind :
       {DiskKind::kSame, DiskKind::kLostLog, DiskKind::kNew, DiskKind::kOld}) {
    for (const NodeId node : {kA, kC}) {
      InWorld([&](ShardWorld& world) {
        const ShardId shard = world.AddShard({kA, kB}, 5);
        const model::StartJob start{
            .tasks = {{.shard = shard, .source = kB, .destination = NodeId(9), .move = 1}},
            .moves = {{"db1"}}};
        const model::JobId job(world.Commit(start).value);
        world.Commit(model::AdvanceTask{job, 0, model::TaskStep::kQueued, model::TaskStep::kCopy});
        world.Commit(
            model::RecordDisk{node, supervisor::RecordedEpoch(world.cluster(), node), 1, kind});
        for (const model::Command& command : std::vector<model::Command>{
                 start, model::AdvanceTask{job}, model::HoldTask{job}, model::MoveDatabase{job, 1},
                 model::RefillReplica{job}, model::SettleCopies{.sound = {{shard, kB}}},
                 model::RecordVerdicts{{{shard}}}, model::ChangeShardOwners{shard}}) {
          EXPECT_EQ(world.Commit(command).error.starts_with("data1:8088 has changed its disk"),
                    node == kA && kind != DiskKind::kSame)
              << Name(command);
        }
        EXPECT_EQ(world
                      .Commit(model::ChangeShardOwners{
                          .shard = shard, .disks_as_of = model::DisksAsOf(world.cluster())})
                      .error,
                  "");
      });
    }
  }
}

TEST(Evidence, AnOrdinaryRestartCostsNoFinishedCopy) {
  for (const NodeId node : {kA, kB}) {
    InWorld([&](ShardWorld& world) {
      SimDisks disks(world);
      world.comparison_time = std::chrono::seconds(1);
      bool is_uploaded = false;
      world.on_uploaded = [&] { is_uploaded = true; };
      const model::JobId job = supervisor::job_test::StartMove(world, world.AddShard({kA}, 5));
      for (int i = 0; i < 1000 && !is_uploaded; ++i) world.RunFor(std::chrono::milliseconds(50));
      RestartOn(world, disks, node, DiskKind::kSame);
      EXPECT_EQ(supervisor::job_test::ResultOf(world, job), model::TaskResult::kDone);
      EXPECT_EQ(world.uploads, 1U);
    });
  }
}

TEST(Evidence, OnlyALaterRepairEndsALostLogWhateverTheClockSays) {
  InWorld([](ShardWorld& world) {
    SimDisks disks(world);
    const ShardId shard = world.AddShard({kA, kB}, 5);
    const auto repair = [&] {
      const model::JobId job(
          world
              .Commit(model::StartJob{.kind = model::JobKind::kRepair,
                                      .tasks = {{shard, model::TaskKind::kRepair}},
                                      .disks_as_of = model::DisksAsOf(world.cluster())})
              .value);
      EXPECT_EQ(supervisor::job_test::ResultOf(world, job), model::TaskResult::kDone);
    };
    const auto is_marked = [&] {
      return supervisor::fitness::Judge(*world.TakeCensus())
          .OfShard(shard)
          .copies.front()
          .conditions.Has(supervisor::fitness::Condition::kLogLost);
    };
    repair();
    world.JumpClock(-std::chrono::hours(1));
    RestartOn(world, disks, kA, DiskKind::kLostLog);
    EXPECT_TRUE(is_marked());
    world.JumpClock(-std::chrono::hours(1));
    repair();
    EXPECT_FALSE(is_marked());
  });
}

}  // namespace
}  // namespace almanac::testing::sim
