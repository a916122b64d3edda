// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs the simulation of absences. ALMANAC_FIRST_SEED and ALMANAC_SEEDS select the seeds; a single
// seed prints its trace.
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>

#include <gtest/gtest.h>

#include "base/log.h"
#include "testing/sim/absences/copy_scenario.h"
#include "testing/sim/absences/scenario.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::testing::sim::absences {
namespace {

std::uint64_t Setting(const char* name, std::uint64_t fallback) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): one thread.
  return value != nullptr ? std::stoull(value) : fallback;
}

Counts RunWorlds(std::uint64_t usual_seeds, const std::function<void(SimWorld&, Counts&)>& body) {
  log::SetSink([](log::Level, std::string_view) {}, log::Level::kError);
  const std::uint64_t first = Setting("ALMANAC_FIRST_SEED", 1);
  const std::uint64_t seeds = Setting("ALMANAC_SEEDS", usual_seeds);
  Counts counts;
  DigestBuilder traces;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    SimWorld world(seed);
    world.trace().Print(seeds == 1);
    FiberScheduler scheduler(world.queue());
    static_cast<void>(scheduler.Start([&] { body(world, counts); }));
    while (scheduler.alive() > 0) world.RunFor(seconds(1));
    EXPECT_TRUE(world.violations().empty()) << "seed " << seed << " " << world.violations().front();
    traces.Add(world.trace().digest());
  }
  std::cout << seeds << " seeds, with the digest " << traces.Finish().value << "\n";
  return counts;
}

Counts RunSeeds(std::uint64_t usual_seeds, const std::function<void(Scenario&, Random&)>& body) {
  return RunWorlds(usual_seeds, [&](SimWorld& world, Counts& counts) {
    Scenario scenario(world, counts);
    body(scenario, world.random());
    scenario.Wait(kRecovery + seconds(15));
  });
}

void PrintCounts(const Counts& counts) {
  for (const auto& [kind, count] : counts) std::cout << kind << ": " << count << "\n";
}

/// No limit may be what lets these cases pass.
void ExpectNoStaleRead(Duration uptime, Absence absence, Duration time) {
  Counts counts = RunSeeds(20, [&](Scenario& scenario, Random& random) {
    scenario.Join(3);
    scenario.Wait(uptime + Between(random, {}, seconds(1)));
    scenario.TakeAway(scenario.host(2), absence, time);
  });
  EXPECT_GT(counts["a gateway kept a stale copy back"], 0U);
  for (const auto& [kind, count] : counts) EXPECT_FALSE(kind.starts_with("limit")) << kind;
}

TEST(Absences, AReinstalledHostIsNotRead) {
  ExpectNoStaleRead(seconds(20), Absence::kReinstalled, seconds(20));
}

TEST(Absences, APausedHostIsNotRead) {
  ExpectNoStaleRead(seconds(20), Absence::kPause, seconds(25));
}

TEST(Absences, ARestartRightAfterAddDataIsNoticed) {
  ExpectNoStaleRead({}, Absence::kRestart, seconds(1));
}

TEST(Absences, AbsentServersCostOneWait) {
  Counts counts = RunSeeds(10, [](Scenario& scenario, Random& /*random*/) {
    scenario.Join(3);
    scenario.Wait(seconds(20));
    scenario.ChangeLeader(seconds(120), /*crashes=*/true);
  });
  EXPECT_GT(counts["a healthy node was asked"], 0U);
}

TEST(Absences, AMarkerThatWasNotRecordedHidesNoChangeOfDisk) {
  RunWorlds(20, [](SimWorld& world, Counts& /*counts*/) {
    SimCluster cluster(world);
    Host& host = cluster.StartHost();
    cluster.AddData(host);
    cluster.AddShard({&host});
    cluster.Sleep(seconds(20));
    host.EndNode();
    host.disk.markers.clear();
    if (world.random().Chance(0.5)) host.disk.copies.clear();
    host.StartNode();
    const Deadline deadline = world.clock().Now() + seconds(20);
    while (host.disk.markers.empty() && world.clock().Now() < deadline)
      cluster.Sleep(milliseconds(1));
    EXPECT_EQ(host.disk.markers.size(), 1U);
    cluster.Depose();
    cluster.Sleep(seconds(5));
    host.EndNode();
    host.StartNode();
    cluster.Elect(2);
    cluster.Sleep(seconds(20));
    EXPECT_TRUE(cluster.IsMarked(host));
    const auto metadata = cluster.metadata();
    EXPECT_NE(model::DisksOf(*metadata).Find(host.id)->changed_in, LogIndex());
  });
}

TEST(Absences, AtRandom) {
  Counts counts = RunSeeds(150, [](Scenario& scenario, Random& random) {
    scenario.Join(3 + random.Below(2));
    scenario.Wait(Between(random, {}, seconds(random.Chance(0.3) ? 1 : 20)));
    scenario.RunRandomEpisode();
    scenario.Wait(Between(random, seconds(10), seconds(50)));
    scenario.RunRandomEpisode();
  });
  PrintCounts(counts);
  EXPECT_GT(counts["a healthy node was asked"], 0U);
}

TEST(Absences, DeletesAtRandom) {
  Counts counts =
      RunWorlds(50, [](SimWorld& world, Counts& own) { CopyScenario(world, own).RunDeletes(); });
  PrintCounts(counts);
  EXPECT_GT(counts["a healthy copy was judged"], 0U);
}

TEST(Absences, LossesAtRandom) {
  Counts counts =
      RunWorlds(50, [](SimWorld& world, Counts& own) { CopyScenario(world, own).RunLoss(); });
  PrintCounts(counts);
  EXPECT_GT(counts["a committed doubt was judged"], 0U);
}

TEST(Absences, LostShardsAtRandom) {
  Counts counts =
      RunWorlds(30, [](SimWorld& world, Counts& own) { CopyScenario(world, own).RunLostShard(); });
  PrintCounts(counts);
  EXPECT_GT(counts["a recorded loss was judged"], 0U);
  EXPECT_GT(counts["a stray has one point"], 0U);
}

TEST(Absences, YoungShardsAtRandom) {
  Counts counts =
      RunWorlds(20, [](SimWorld& world, Counts& own) { CopyScenario(world, own).RunYoungShard(); });
  EXPECT_GT(counts["writes have hidden a log"], 0U);
}

TEST(Absences, ALateCompactionEndsABar) {
  Counts counts = RunWorlds(
      20, [](SimWorld& world, Counts& own) { CopyScenario(world, own).RunLateCompaction(); });
  EXPECT_GT(counts["deleted points have barred a node"], 0U);
}

}  // namespace
}  // namespace almanac::testing::sim::absences
