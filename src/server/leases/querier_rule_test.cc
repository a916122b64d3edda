// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The rule for continuous queries, against a model of data nodes that computes intervals.
#include "server/leases/querier_rule.h"

#include <gtest/gtest.h>

#include <random>
#include <vector>

#include "testing/coverage.h"
#include "testing/kits/querier_world.h"

namespace almanac::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

TEST(QuerierRule, RebootsLeaveNoBadIntervalAtAnyTiming) {
  const std::vector<std::set<NodeId>> placements = {
      {kNodeA, kNodeB, kNodeC}, {kNodeA, kNodeB}, {kNodeB, kNodeC}, {kNodeC}};
  for (const std::set<NodeId>& owners : placements) {
    for (int step = 0; step < 60; ++step) {
      QuerierWorld world(owners, {milliseconds(250 * step), milliseconds(150 + 300 * (step % 3))});
      for (const NodeId id : {kNodeA, kNodeB, kNodeC, kNodeB, kNodeA}) {
        world.Reboot(id, step % 10 == 0 ? minutes(3) : seconds(15));
      }
      world.Run(seconds(10));
      ASSERT_EQ(world.CountBad(), 0) << owners.size() << " owners, step " << step;
      ASSERT_TRUE(world.gaps.empty());
    }
  }
}

TEST(QuerierRule, TheLeaseMovesOnlyWhenItsHolderLeavesAndPrefersAnOwner) {
  QuerierWorld world({kNodeA, kNodeC});
  world.Reboot(kNodeB, seconds(15));
  EXPECT_EQ(world.passes, 0);
  world.Reboot(kNodeA, seconds(15));
  world.Run(minutes(2));
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.passes, 3);
}

TEST(QuerierRule, ASuccessorThatHasNotRunSinceItsStartIsPreferred) {
  QuerierWorld world({kNodeA, kNodeB, kNodeC});
  world.Mark(kNodeA);
  world.facts.nodes[kNodeA].is_in_maintenance = false;
  const NodeId second = world.holder();
  world.Mark(second);
  EXPECT_EQ(world.holder(), second == kNodeB ? kNodeC : kNodeB);
}

TEST(QuerierRule, APauseOutlastsTheLeaseAndTheLeaderButEndsAfterTenMinutes) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  world.Stop(kNodeB);
  world.Run(minutes(1));
  world.ChangeLeader();
  world.Run(kQuerierPauseMax - seconds(5));
  EXPECT_EQ(world.holder(), kNodeA);
  EXPECT_GT(world.CountBad(), 125);
  world.Run(seconds(10));
  EXPECT_EQ(world.CountBad(), 0);
  world.Run(minutes(1));
  EXPECT_EQ(world.CountBad(), 0) << "the same absence causes no second pause";
  EXPECT_EQ(world.passes, 0);
}

TEST(QuerierRule, NoResultIsComputedFromAJoiningCopyEvenIfNoOtherNodeCanRun) {
  for (const Duration time : {minutes(5), minutes(15)}) {
    QuerierWorld world({kNodeA, kNodeC}, {.resamples = true});
    if (time > kQuerierPauseMax) world.Silence(kNodeC);
    for (const NodeId id : {kNodeA, kNodeB}) world.facts.nodes[id].reads_joining_copy = true;
    world.Run(time);
    for (const NodeId id : {kNodeA, kNodeB}) world.facts.nodes[id].reads_joining_copy = false;
    world.Run(seconds(10));
    EXPECT_EQ(world.CountBad(), 0);
    EXPECT_EQ(world.overwritten, 0);
    EXPECT_EQ(world.passes, 0);
  }
}

TEST(QuerierRule, AfterALongJoinAnOwnerOfACompleteCopyTakesOverWithAGap) {
  QuerierWorld world({kNodeA, kNodeC}, {.resamples = true});
  const WallTime paused = world.wall();
  for (const NodeId id : {kNodeA, kNodeB}) world.facts.nodes[id].reads_joining_copy = true;
  world.facts.nodes[kNodeC].is_draining = true;
  world.Run(3 * kQuerierPauseMax);
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.overwritten, 0);
  EXPECT_EQ(world.gaps, std::vector{WallTime{paused.unix_nanos - 1'000'000'000}});
}

TEST(QuerierRule, TheNextNodeMayStopOnlyAfterTheRunThatFollowsAPause) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Reboot(kNodeB, minutes(1));
  EXPECT_GT(world.CountBad(), 10);
  world.Mark(kNodeC);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, APausedHolderCatchesUpBeforeItsOwnMaintenance) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  world.Stop(kNodeB);
  world.Run(minutes(1));
  world.Mark(kNodeA);
  world.Stop(kNodeA);
  world.Run(seconds(10));
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, ACrashCostsAtMostOneIntervalAndIsRecorded) {
  for (int step = 0; step < 20; ++step) {
    QuerierWorld world({kNodeA, kNodeC}, {milliseconds(250 * step)});
    const WallTime crashed = world.wall();
    world.Stop(kNodeA);
    world.Run(seconds(20));
    world.Return(kNodeA);
    EXPECT_EQ(world.holder(), kNodeC);
    EXPECT_LE(world.CountBad(), 1);
    EXPECT_EQ(world.gaps, std::vector{WallTime{crashed.unix_nanos - 1'000'000'000}});
  }
}

TEST(QuerierRule, TheGapAfterACrashInAPauseBeginsWithThePause) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  const WallTime paused = world.wall();
  world.Run(minutes(2));
  world.Stop(kNodeA);
  world.Run(seconds(3));
  ASSERT_EQ(world.gaps.size(), 1U);
  EXPECT_LT(world.gaps[0].unix_nanos, paused.unix_nanos);
}

TEST(QuerierRule, ALoneHolderIsNotAwaitedAndItsRebootIsRecordedOnce) {
  for (const Duration downtime : {Duration(seconds(15)), Duration(minutes(3))}) {
    QuerierWorld world({kNodeA});
    world.Silence(kNodeB);
    world.Silence(kNodeC);
    world.Run(minutes(2));
    world.facts.nodes[kNodeA].is_in_maintenance = true;
    EXPECT_EQ(world.CheckStop(kNodeA), QuerierStop::kNoSuccessor);
    const WallTime stopped = world.wall();
    world.Stop(kNodeA);
    world.Run(downtime);
    world.Return(kNodeA);
    world.Run(minutes(1));
    EXPECT_EQ(world.gaps, std::vector{WallTime{stopped.unix_nanos - 1'000'000'000}});
  }
}

TEST(QuerierRule, TheOldHolderGetsTheLeaseBackIfItsSuccessorDies) {
  QuerierWorld world({kNodeA, kNodeB});
  world.Silence(kNodeC);
  world.Run(minutes(2));
  world.facts.nodes[kNodeA].is_in_maintenance = true;
  world.Run(milliseconds(100));
  ASSERT_EQ(world.holder(), kNodeB);
  world.Stop(kNodeB);
  world.Run(seconds(20));
  EXPECT_EQ(world.holder(), kNodeA);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, AChangeOfLeaderDuringAHandoverCostsAtMostOneInterval) {
  for (int step = 0; step < 100; ++step) {
    QuerierWorld world({kNodeA, kNodeB}, {milliseconds(250 * (step % 20))});
    world.facts.nodes[kNodeA].is_in_maintenance = true;
    world.Run(seconds(step / 20) + milliseconds(100));
    world.ChangeLeader();
    world.Reboot(kNodeA, seconds(15));
    EXPECT_EQ(world.holder(), kNodeB);
    EXPECT_LE(world.CountBad(), 1);
  }
}

TEST(QuerierRule, ALeaseThatExpiresIsAGapOnlyIfQueriesExisted) {
  for (const bool had_queries : {true, false}) {
    QuerierWorld world({kNodeA, kNodeB});
    world.Freeze(kNodeA);
    world.Run(seconds(58));
    EXPECT_EQ(world.holder(), kNodeA);
    if (!had_queries) world.rule.NoteNoQueries(world.now());
    world.Run(seconds(3));
    EXPECT_EQ(world.holder(), kNodeB);
    EXPECT_EQ(world.gaps.size(), had_queries ? 1U : 0U);
  }
}

TEST(QuerierRule, AHolderThatOnlyPausesKeepsItsLease) {
  QuerierWorld world({kNodeA, kNodeB});
  world.Freeze(kNodeA);
  world.Run(seconds(40));
  world.Return(kNodeA);
  world.Run(seconds(5));
  EXPECT_EQ(world.passes, 0);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, AHolderThatAsksButCannotBeReachedComputesNothing) {
  for (const minutes outage : {minutes(9), minutes(12)}) {
    QuerierWorld world({kNodeA, kNodeB});
    world.facts.nodes[kNodeA].state = QuerierState::kDown;
    world.Run(outage);
    EXPECT_GT(world.CountBad(), 100);
    world.Return(kNodeA);
    world.Run(seconds(5));
    EXPECT_EQ(world.holder(), outage < kQuerierPauseMax ? kNodeA : kNodeB);
    EXPECT_EQ(world.CountBad() == 0, outage < kQuerierPauseMax);
    EXPECT_EQ(world.gaps.empty(), outage < kQuerierPauseMax);
  }
}

TEST(QuerierRule, ALongRunKeepsTheLeaseForTenMinutesMore) {
  QuerierWorld world({kNodeA, kNodeB});
  world.run_time = minutes(3);
  world.Run(minutes(8));
  world.ChangeLeader();
  world.Run(minutes(4));
  world.run_time = minutes(30);
  world.Run(minutes(11));
  EXPECT_EQ(world.passes, 0);
  world.Run(seconds(10));
  EXPECT_EQ(world.holder(), kNodeB);
  EXPECT_EQ(world.gaps.size(), 1U);
}

TEST(QuerierRule, AnUnsafeNodeGetsNoLeaseUntilItHasRestarted) {
  QuerierWorld world({kNodeA, kNodeB});
  world.Stop(kNodeC);
  world.CallOffMaintenance(kNodeA);
  world.Run(minutes(1));
  world.DropPoints();
  world.ChangeLeader();
  world.Freeze(kNodeA);
  world.Return(kNodeA);
  EXPECT_EQ(world.unsafe().nodes, std::vector{kNodeA});
  EXPECT_FALSE(world.unsafe().stopped_since);

  world.facts.nodes[kNodeB].is_in_maintenance = true;
  EXPECT_EQ(world.CheckStop(kNodeB), QuerierStop::kNoSuccessor);
  world.Stop(kNodeB);
  world.Run(minutes(15));
  EXPECT_EQ(world.holder(), kNodeB);
  EXPECT_TRUE(world.unsafe().stopped_since);

  world.Reboot(kNodeA, seconds(1));
  world.Run(seconds(10));
  EXPECT_EQ(world.holder(), kNodeA);
  EXPECT_TRUE(world.unsafe().nodes.empty());
  EXPECT_EQ(world.overwritten, 0);
}

TEST(QuerierRule, AHolderThatWasCutOffForLongCanBecomeUnsafe) {
  QuerierWorld world({kNodeA});
  world.Stop(kNodeB);
  world.Stop(kNodeC);
  world.DropPoints();
  EXPECT_TRUE(world.unsafe().nodes.empty()) << "its runs are ordinary ones";
  world.Freeze(kNodeA);
  world.Run(minutes(2));
  world.DropPoints();
  world.Return(kNodeA);
  EXPECT_TRUE(world.unsafe().stopped_since);
}

TEST(QuerierRule, ADamagedHolderYieldsOnlyToANodeThatIsNotDamaged) {
  QuerierWorld world({kNodeA, kNodeB});
  const auto holder_later = [&] {
    world.Run(seconds(20));
    return world.lease().owner;
  };
  ASSERT_EQ(holder_later(), kNodeA);
  for (auto& [id, node] : world.facts.nodes) node.is_damaged = true;
  EXPECT_EQ(holder_later(), kNodeA);
  world.facts.nodes[kNodeB].is_damaged = false;
  EXPECT_EQ(holder_later(), kNodeB);
  world.facts.nodes[kNodeB].is_draining = true;
  EXPECT_EQ(holder_later(), kNodeB);
}

TEST(QuerierRule, AHolderThatRanAheadYieldsAndIsTheLastChoiceUntilItRestarts) {
  QuerierWorld world({kNodeA, kNodeB, kNodeC});
  const auto holder_later = [&] {
    world.Run(seconds(20));
    return world.lease().owner;
  };
  world.Silence(kNodeC);
  ASSERT_EQ(holder_later(), kNodeA);
  world.facts.nodes[kNodeA].is_ahead = true;
  EXPECT_EQ(holder_later(), kNodeB);
  world.facts.nodes[kNodeA].is_ahead = false;
  world.ChangeLeader();
  world.facts.nodes[kNodeB].is_draining = true;
  EXPECT_EQ(holder_later(), kNodeB);
  world.Stop(kNodeB);
  EXPECT_EQ(holder_later(), kNodeA);
  world.Return(kNodeB);
  EXPECT_EQ(holder_later(), kNodeB);
  world.Stop(kNodeA);
  world.Return(kNodeA);
  world.facts.nodes[kNodeB].is_draining = true;
  EXPECT_EQ(holder_later(), kNodeA);
}

TEST(QuerierRule, AStartTimeEndsNoRecordIfItIsTheSameOrAGrantHasFollowed) {
  QuerierWorld world({kNodeA, kNodeB});
  const Instant before_last_grant = world.now();
  world.CallOffMaintenance(kNodeA);
  world.Run(minutes(1));
  for (const supervisor::ProcessStart& start :
       {supervisor::ProcessStart{world.now(), 1}, {before_last_grant, 2}}) {
    world.facts.nodes[kNodeA].presence.start = start;
    world.Run(seconds(3));
    world.ChangeLeader();
    world.Run(seconds(3));
    EXPECT_NE(world.lease().FindRunner(kNodeA), nullptr);
  }
  world.facts.nodes[kNodeA].presence.start = {.after = world.now(), .refused_at = world.now()};
  world.Run(seconds(2));
  EXPECT_EQ(world.lease().FindRunner(kNodeA), nullptr);
}

TEST(QuerierRule, ASafeFormerHolderIsTheLastChoiceAndItsRangeIsNamed) {
  QuerierWorld world({kNodeA, kNodeB});
  const WallTime handed = world.wall();
  world.CallOffMaintenance(kNodeA);
  world.Run(minutes(1));
  world.ChangeLeader();
  world.Mark(kNodeB);
  ASSERT_EQ(world.holder(), kNodeC) << "although it owns no shard";
  EXPECT_TRUE(world.recomputations.empty());

  world.facts.nodes[kNodeA].lacks_sources = true;
  world.Run(seconds(2));
  EXPECT_EQ(world.unsafe().nodes, std::vector{kNodeA});
  world.facts.nodes[kNodeA].lacks_sources = false;
  world.Mark(kNodeC);
  EXPECT_EQ(world.recomputations, std::vector{handed});
  const auto named = world.rule.FindRecomputation(world.Situation(), kNodeC);
  EXPECT_EQ(named.value_or(Recomputation()).node, kNodeA);
  EXPECT_EQ(named.value_or(Recomputation()).since, handed);
}

TEST(QuerierRule, AHandoverTakesAsLongAsTheNodesPaceNeeds) {
  for (const seconds pace : {seconds(30), seconds(150)}) {
    for (int lag = 1; lag < 10; lag += 2) {
      QuerierWorld world({kNodeA, kNodeB, kNodeC}, {.lag = pace * lag / 10, .pace = pace});
      if (pace < minutes(1)) world.ChangeLeader();
      for (int turn = 0; turn < 3; ++turn) world.Reboot(world.holder(), seconds(5));
      world.Run(2 * pace);
      EXPECT_EQ(world.CountBad(), 0) << pace.count() << " s, lag " << lag;
      EXPECT_TRUE(world.gaps.empty());
    }
  }
}

TEST(QuerierRule, ADrainingHolderHandsOverButNotToAnotherDrainingNode) {
  QuerierWorld world({kNodeA, kNodeB});
  world.facts.nodes[kNodeA].is_draining = world.facts.nodes[kNodeB].is_draining = true;
  world.AwaitClearance(kNodeA);
  world.facts.nodes[kNodeC].is_draining = true;
  world.Run(minutes(1));
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.passes, 3);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, AFirstRunThatResamplesWaitsForANodeThatLacksPoints) {
  for (const NodeId restarted : {kNodeA, kNodeB}) {
    QuerierWorld world({kNodeA, kNodeB}, {.resamples = true});
    for (const NodeId id : {kNodeB, kNodeC}) world.Stop(id);
    world.Run(minutes(1));
    world.Stop(kNodeA);
    world.Return(restarted);
    world.Run(seconds(10));
    EXPECT_EQ(world.holder(), restarted);
    EXPECT_EQ(world.overwritten, 0);
    EXPECT_EQ(world.CountBad(), 0);
  }
}

TEST(QuerierRule, NoOrderOfFaultsOverwritesAResultAndRestartsAlwaysHelp) {
  testing::Coverage coverage;
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    QuerierWorld world({kNodeA, kNodeB, kNodeC}, {milliseconds(50 * seed)});
    for (int step = 0; step < 40; ++step) {
      const NodeId id = random() % 2 == 0 ? world.holder() : NodeId(1 + random() % 3);
      QuerierNode& node = world.facts.nodes[id];
      const auto dice = random() % 8;
      const bool was_down = node.state == QuerierState::kDown;
      if (dice < 2) ++coverage[dice == 0 ? "change of leader" : "dropped shard"];
      if (!was_down && (dice == 2 || dice == 3)) ++coverage[dice == 2 ? "stop" : "freeze"];
      if (dice == 0) world.ChangeLeader();
      if (dice == 1) world.DropPoints();
      if (dice == 2) world.Stop(id);
      if (dice == 3) world.Freeze(id);
      if (dice > 3 && was_down) {
        world.Return(id);
        ++coverage["return"];
      }
      if (dice > 5) node.is_in_maintenance = !node.is_in_maintenance;
      world.Run(milliseconds(50 * (1 + random() % (random() % 4 == 0 ? 1600 : 60))));
      if (dice > 5 && node.is_in_maintenance) ++coverage["maintenance"];
      if (!world.unsafe().nodes.empty()) ++coverage["step with an unsafe node"];
    }
    coverage["passed lease"] += static_cast<std::uint64_t>(world.passes);
    coverage["gap"] += world.gaps.size();
    coverage["recomputation"] += world.recomputations.size();
    for (const NodeId id : {kNodeA, kNodeB, kNodeC}) {
      world.Stop(id);
      world.Return(id);
    }
    world.Run(minutes(2));
    const std::int64_t bad = world.CountBad();
    world.Run(minutes(1));
    ASSERT_EQ(world.CountBad(), bad) << "seed " << seed;
    ASSERT_EQ(world.overwritten, 0) << "seed " << seed;
  }
  EXPECT_EQ(
      testing::ReportUnreached(
          coverage, {"change of leader", "dropped shard", "stop", "freeze", "return", "maintenance",
                     "step with an unsafe node", "passed lease", "gap", "recomputation"}),
      "");
}

}  // namespace
}  // namespace almanac::server
