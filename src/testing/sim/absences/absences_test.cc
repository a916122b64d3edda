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
#include "testing/sim/absences/handoff_scenario.h"
#include "testing/sim/absences/leader_scenario.h"
#include "testing/sim/absences/scenario.h"
#include "testing/sim/absences/site_scenario.h"

namespace almanac::testing::sim::absences {
namespace {

constexpr std::uint64_t kMostUsualSeeds = 150;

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

Coverage RunWorlds(std::uint64_t usual_seeds, const std::function<void(SimWorld&)>& body) {
  log::SetSink([](log::Level, std::string_view) {}, log::Level::kError);
  const std::uint64_t first = Setting("ALMANAC_FIRST_SEED", 1);
  const std::uint64_t seeds = Setting("ALMANAC_SEEDS", usual_seeds);
  Coverage counts;
  DigestBuilder traces;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    SimWorld world(seed);
    world.trace().Print(seeds == 1);
    InSimWorld(world, [&] { body(world); });
    for (const auto& [kind, times] : world.coverage()) counts[kind] += times;
    EXPECT_TRUE(world.violations().empty()) << "seed " << seed << Summarize(world.violations());
    traces.Add(world.trace().digest());
  }
  std::cout << seeds << " seeds, with the digest " << traces.Finish().value << "\n";
  return counts;
}

Coverage RunSeeds(std::uint64_t usual_seeds, const std::function<void(Scenario&, Random&)>& body) {
  return RunWorlds(usual_seeds, [&](SimWorld& world) {
    Scenario scenario(world);
    body(scenario, world.random());
    scenario.RunFor(kRecovery + seconds(15));
  });
}

/// Fewer seeds than usual, as for one seed's trace, need not reach everything.
void ExpectReached(const Coverage& counts, const std::vector<std::string>& claims) {
  const std::string unreached = ReportUnreached(counts, claims);
  if (Setting("ALMANAC_SEEDS", kMostUsualSeeds) >= kMostUsualSeeds) {
    EXPECT_EQ(unreached, "");
  }
}

/// No limit may be what lets these cases pass.
void ExpectNoStaleRead(Duration uptime, Absence absence, Duration time) {
  Coverage counts = RunSeeds(20, [&](Scenario& scenario, Random& random) {
    scenario.Join(3);
    scenario.RunFor(uptime + Between(random, {}, seconds(1)));
    scenario.TakeAway(scenario.host(2), absence, time);
  });
  EXPECT_GT(counts["a gateway kept a stale copy back"], 0U);
  counts.erase("limit: a new owner lacks the newest points");  // After its refill.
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
  Coverage counts = RunSeeds(10, [](Scenario& scenario, Random& /*random*/) {
    scenario.Join(3);
    scenario.RunFor(seconds(20));
    scenario.ChangeLeader(seconds(120), /*crashes=*/true);
  });
  EXPECT_GT(counts["a healthy node was asked"], 0U);
}

TEST(Absences, AMarkerThatWasNotRecordedHidesNoChangeOfDisk) {
  RunWorlds(20, [](SimWorld& world) {
    SupervisedCluster cluster(world);
    SimHost& host = cluster.StartHost();
    cluster.AddData(host);
    cluster.AddReplicated({host.id});
    cluster.StartClient();
    cluster.RunFor(seconds(20));
    host.EndNode();
    host.markers.clear();
    if (world.random().Chance(0.5)) host.copies.clear();
    host.StartNode();
    const Deadline deadline = world.clock().Now() + seconds(20);
    while (host.markers.empty() && world.clock().Now() < deadline) cluster.RunFor(milliseconds(1));
    EXPECT_EQ(host.markers.size(), 1U);
    cluster.Depose();
    cluster.RunFor(seconds(5));
    host.EndNode();
    host.StartNode();
    cluster.Elect(2);
    cluster.RunFor(seconds(20));
    EXPECT_TRUE(host.IsMarked(cluster.cluster()));
    const auto metadata = cluster.metadata();
    EXPECT_NE(model::DisksOf(*metadata).Find(host.id)->changed_in, LogIndex());
  });
}

TEST(Absences, AtRandom) {
  Coverage counts = RunSeeds(150, [](Scenario& scenario, Random& random) {
    scenario.Join(3 + random.Below(2));
    scenario.RunFor(Between(random, {}, seconds(random.Chance(0.3) ? 1 : 20)));
    scenario.RunRandomEpisode();
    scenario.RunFor(Between(random, seconds(10), seconds(50)));
    scenario.RunRandomEpisode();
  });
  std::vector<std::string> claims(kAbsenceNames.begin(), kAbsenceNames.end());
  claims.insert(claims.end(), {"join", "leader change", "leader crash", "task refill: done",
                               "a healthy node was asked", "a gateway kept a stale copy back"});
  ExpectReached(counts, claims);
}

/// The second of three hosts returns from a restart, and gets its handoff 40 s after that.
void ExpectNoUseOfOwedNode(const std::function<void(LeaderScenario&)>& before,
                           const std::function<void(LeaderScenario&)>& meanwhile) {
  Coverage counts = RunWorlds(10, [&](SimWorld& world) {
    LeaderScenario scenario(world, 3);
    before(scenario);
    scenario.TakeAway(scenario.host(1), Absence::kRestart, seconds(20), seconds(40));
    scenario.RunFor(Between(world.random(), seconds(1), seconds(8)));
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
  Coverage counts = RunWorlds(2, [](SimWorld& world) {
    LeaderScenario scenario(world, 3);
    scenario.TakeAway(scenario.host(1), Absence::kRestart, seconds(20),
                      kOverdueAfter + seconds(30));
    scenario.RunFor(kOverdueAfter / 2);
    scenario.RestartServersInTurn();
    scenario.RunFor(kOverdueAfter / 2);
    scenario.Settle();
  });
  EXPECT_GT(counts["limit: overdue"], 0U);
}

TEST(Absences, LeadersAtRandom) {
  Coverage counts = RunWorlds(100, [](SimWorld& world) {
    LeaderScenario scenario(world, 3 + world.random().Below(2), world.random().Chance(0.4));
    for (int episode = 0; episode < 2; ++episode) {
      scenario.RunRandomEpisode();
      scenario.Settle();
    }
  });
  ExpectReached(counts,
                {"restart", "pause", "no network", "power cut", "a late write", "transfer",
                 "leader kill", "server restart", "job move: done", "job drain: done",
                 "job heal: done", "job rebalance: done", "job repair: done", "task move: done",
                 "task add: done", "an owed copy was judged around an election"});
}

TEST(Absences, SitesAtRandom) {
  ExpectReached(
      RunWorlds(40, [](SimWorld& world) { SiteScenario(world).Run(); }),
      {"site outage", "a gateway restarts after the wait", "a node restarts after the wait",
       "a gateway restarts during the wait", "a node restarts during the wait",
       "a backlog was judged beside a dead host", "a complete node was judged after the wait"});
}

TEST(Absences, HandoffAtRandom) {
  ExpectReached(RunWorlds(60, [](SimWorld& world) { HandoffScenario(world).Run(); }),
                {kHandoffFaultNames.begin(), kHandoffFaultNames.end()});
}

TEST(Absences, DeletesAtRandom) {
  Coverage counts = RunWorlds(50, [](SimWorld& world) { CopyScenario(world).RunDeletes(); });
  ExpectReached(counts, {"delete", "drop", "expiry", "flush", "restart", "all servers restart",
                         "leader death at a commit", "without periodic statistics",
                         "without verification", "a healthy copy was judged"});
}

TEST(Absences, LossesAtRandom) {
  Coverage counts = RunWorlds(50, [](SimWorld& world) { CopyScenario(world).RunLoss(); });
  ExpectReached(counts, {"a copy vanishes", "a copy is gone at the start", "a copy fails to open",
                         "a copy opens without its files", "the damaged files are moved away",
                         "leader death at a commit", "task repair: done", "a loss had to be found",
                         "a committed doubt was judged"});
}

TEST(Absences, LostShardsAtRandom) {
  Coverage counts = RunWorlds(30, [](SimWorld& world) { CopyScenario(world).RunLostShard(); });
  ExpectReached(counts, {"a shard is gone", "a shard is gone under writes", "a shard fails to open",
                         "the files return", "the files return under writes",
                         "a stray has one point", "a recorded loss was judged"});
}

TEST(Absences, YoungShardsAtRandom) {
  Coverage counts = RunWorlds(20, [](SimWorld& world) { CopyScenario(world).RunYoungShard(); });
  EXPECT_GT(counts["writes have hidden a log"], 0U);
}

TEST(Absences, ALateCompactionEndsABar) {
  Coverage counts = RunWorlds(20, [](SimWorld& world) { CopyScenario(world).RunLateCompaction(); });
  EXPECT_GT(counts["deleted points have barred a node"], 0U);
}

}  // namespace
}  // namespace almanac::testing::sim::absences
