// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs the simulation of absences. ALMANAC_FIRST_SEED and ALMANAC_SEEDS select the seeds; a single
// seed prints its trace.
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "testing/sim/absences/copy_scenario.h"
#include "testing/sim/absences/leader_scenario.h"
#include "testing/sim/absences/scenario.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::testing::sim::absences {
namespace {

std::uint64_t Setting(const char* name, std::uint64_t fallback) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): one thread.
  return value != nullptr ? std::stoull(value) : fallback;
}

/// The first and the last occurrence of each violation.
std::string Summarize(const std::vector<std::string>& violations) {
  std::map<std::string, std::pair<std::string, std::string>> times;
  for (const std::string& violation : violations) {
    const std::size_t colon = violation.find(':');
    const std::string time = violation.substr(0, colon);
    times.try_emplace(violation.substr(colon), time, time).first->second.second = time;
  }
  std::string text;
  for (const auto& [what, span] : times)
    text += "\n  " + span.first + ", last " + span.second + what;
  return text;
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
    EXPECT_TRUE(world.violations().empty()) << "seed " << seed << Summarize(world.violations());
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

/// The second of three hosts returns from a restart, and gets its handoff 40 s after that.
void ExpectNoUseOfOwedNode(const std::function<void(LeaderScenario&)>& before,
                           const std::function<void(LeaderScenario&)>& meanwhile) {
  Counts counts = RunWorlds(10, [&](SimWorld& world, Counts& own) {
    LeaderScenario scenario(world, own, 3);
    before(scenario);
    scenario.TakeAway(scenario.host(1), Absence::kRestart, seconds(20), seconds(40));
    scenario.Wait(Between(world.random(), seconds(1), seconds(8)));
    meanwhile(scenario);
    scenario.Settle();
  });
  EXPECT_GT(counts["an owed copy was judged around an election"], 0U);
}

TEST(Absences, ADebtOutlastsARestartOfEveryServer) {
  ExpectNoUseOfOwedNode([](LeaderScenario&) {}, &LeaderScenario::RestartServersInTurn);
}

TEST(Absences, ADebtOutlastsTheHostWithTheLeaderAndTheQueue) {
  ExpectNoUseOfOwedNode([](LeaderScenario&) {},
                        [](LeaderScenario& scenario) { scenario.CutLeadersPower(seconds(25)); });
}

TEST(Absences, ALateWriteIsNoDebtForANewLeader) {
  ExpectNoUseOfOwedNode(
      [](LeaderScenario& scenario) {
        scenario.TakeAway(scenario.host(2), Absence::kRestart, seconds(2));
        scenario.Settle();
      },
      [](LeaderScenario& scenario) {
        scenario.DelayWrite(scenario.host(2));
        scenario.KillLeader();
      });
}

TEST(Absences, AnOverdueNodeGetsClientsUnderAnyLeader) {
  Counts counts = RunWorlds(2, [](SimWorld& world, Counts& own) {
    LeaderScenario scenario(world, own, 3);
    scenario.TakeAway(scenario.host(1), Absence::kRestart, seconds(20),
                      kOverdueAfter + seconds(30));
    scenario.Wait(kOverdueAfter / 2);
    scenario.RestartServersInTurn();
    scenario.Wait(kOverdueAfter / 2);
    scenario.Settle();
  });
  EXPECT_GT(counts["limit: overdue"], 0U);
}

TEST(Absences, LeadersAtRandom) {
  Counts counts = RunWorlds(50, [](SimWorld& world, Counts& own) {
    LeaderScenario scenario(world, own, 3 + world.random().Below(2));
    for (int episode = 0; episode < 2; ++episode) {
      scenario.RunRandomEpisode();
      scenario.Settle();
    }
    scenario.CountJobs();
  });
  PrintCounts(counts);
  EXPECT_GT(counts["an owed copy was judged around an election"], 0U);
  EXPECT_GT(counts["a task has ended as done"], 0U);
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
