// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Verification and the status in the simulated world, with the default settings.
#include <algorithm>
#include <cstdlib>
#include <string>

#include "model/conditions/observations.h"
#include "server/health/shard_reasons.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/placement/layout_of.h"
#include "supervisor/placement/planner.h"
#include "testing/kits/verification_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

/// Leaves the newest `kept` points, as a node does that is given an empty disk under writes.
void KeepNewestPoints(World& world, NodeId node, ShardId shard, std::size_t kept) {
  testing::sim::SimCopy& copy = world.node(node).copies.at(shard);
  copy.points -= copy.points.First(copy.points.size() - std::min(kept, copy.points.size()));
  copy.Touch();
}

TEST(Verification, AClusterAtRestIsComparedOnceEvenIfTheLeaderChanges) {
  InWorld([](World& world) {
    for (int i = 0; i < 10; ++i) world.AddReplicated({kA, kB, kC}, 5);
    world.AddReplicated({kA}, 5);
    world.Verify(false);
    EXPECT_EQ(StatusOf(world).verified_percent, 0U);
    world.RunFor(seconds(40));
    EXPECT_TRUE(IsAllVerified(world));
    EXPECT_EQ(world.comparisons, 30U);
    const std::uint64_t commits = world.commits;
    world.ChangeLeader();
    world.RunFor(hours(2));
    EXPECT_TRUE(IsAllVerified(world));
    EXPECT_EQ(world.comparisons, 30U);
    EXPECT_EQ(world.commits, commits + 1) << "only the event of the election";
  });
}

TEST(Verification, FindsAnIncompleteReplicaUnderWritesWithinAMinute) {
  for (const std::size_t kept : {0U, 400U}) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddReplicated({kA, kB}, 1000);
      world.Verify(false);
      WriteFor(world, shard, minutes(2));
      KeepNewestPoints(world, kB, shard, kept);
      WriteFor(world, shard, seconds(50));
      const ShardTally tally = TallyOf(world);
      ASSERT_EQ(tally.under_replicated, 1U);
      EXPECT_THAT(tally.faults.at(0).standing.incomplete, ElementsAre(kB));
      EXPECT_EQ(StatusOf(world).verdict, Severity::kWarning);
      EXPECT_EQ(StatusOf(world).spare_data_nodes, 0U);
      world.Crash(kA, minutes(1));
      EXPECT_EQ(StatusOf(world).verdict, Severity::kCritical);
      EXPECT_TRUE(model::JobsOf(world.cluster()).jobs.empty()) << "auto-repair is off";
    });
  }
}

TEST(Verification, QueuedValuesAreNoDifferenceUntilTheQueueIsDropped) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 1000);
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.node(kB).copies.at(shard).points.erase(1);
    world.node(kC).queues[{kB, shard}] = {.counters = {.dropped = 1}, .is_kept = true};
    WriteFor(world, shard, minutes(5));
    EXPECT_EQ(TallyOf(world).incomplete, 0U);
    world.node(kC).queues.clear();
    WriteFor(world, shard, seconds(60));
    EXPECT_EQ(TallyOf(world).incomplete, 1U);
  });
}

TEST(Verification, AQueueForOneReplicaDoesNotHideThatAnotherIsIncomplete) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB, kC}, 1000);
    world.Verify(false);
    KeepNewestPoints(world, kB, shard, 100);
    KeepNewestPoints(world, kC, shard, 900);
    world.node(kA).queues[{kC, shard}].is_kept = true;
    world.RunFor(seconds(50));
    EXPECT_THAT(TallyOf(world).faults.at(0).standing.incomplete, ElementsAre(kB));
  });
}

TEST(Verification, AnOnlyCopyThatVanishesIsCritical) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA}, 10);
    world.AddReplicated({kA}, 0);
    EXPECT_EQ(StatusOf(world).verdict, Severity::kOk);
    world.node(kA).copies.clear();
    EXPECT_EQ(StatusOf(world).verdict, Severity::kCritical);
    EXPECT_EQ(TallyOf(world).unavailable, 1U);
    world.Commit(model::DropShard{shard});
    EXPECT_EQ(StatusOf(world).verdict, Severity::kOk);
  });
}

TEST(Verification, ALostShardIsCriticalUnderEveryLeaderUntilItIsGivenUp) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA}, 100);
    world.Verify(false);
    world.RunFor(seconds(2));
    world.node(kA).copies.clear();
    world.RunFor(seconds(5));
    WriteFor(world, shard, minutes(5));
    world.ChangeLeader();
    world.RunFor(minutes(1));
    const ClusterStatus status = StatusOf(world);
    EXPECT_EQ(status.verdict, Severity::kCritical);
    EXPECT_EQ(status.reasons.at(0).dangerous.at(0).command, "influxd-ctl give-up-shards 1");
    EXPECT_EQ(server::CountHealthyButLost(*world.TakeCensus()), 1U);
    world.Commit(model::GiveUpShards{{shard}});
    EXPECT_EQ(StatusOf(world).verdict, Severity::kOk);
    EXPECT_EQ(server::CountHealthyButLost(*world.TakeCensus()), 0U);
  });
}

TEST(Verification, HealIsNotAdvisedForADownNodeThatHasOnlyUnreplicatedPoints) {
  InWorld([](World& world) {
    world.AddReplicated({kA}, 100);
    world.Verify(false);
    world.RunFor(seconds(2));
    world.Crash(kA, minutes(1));
    const std::vector<HealthReason> reasons = StatusOf(world).reasons;
    const auto down = std::ranges::find(reasons, "data-node-down", &HealthReason::code);
    ASSERT_NE(down, reasons.end());
    EXPECT_THAT(down->commands, ::testing::IsEmpty());
  });
}

TEST(Verification, ASplitDatabaseWaitsForItsRefillInsteadOfARebalance) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    const auto commands = [&] {
      ClusterFacts facts = FactsOf(world);
      CensusReport report = *facts.health.census;
      ShardTally tally = *report.shards;
      tally.split = {"db" + std::to_string(shard.value())};
      report.shards = std::make_shared<const ShardTally>(tally);
      facts.health.census = std::make_shared<const CensusReport>(report);
      const server::ClusterStatus status = AssessCluster(facts);
      // The nodes are bare and accepted, so the split warns until a job gathers the database.
      EXPECT_EQ(std::ranges::contains(status.reasons, "no-gateways", &HealthReason::code),
                model::JobsOf(world.cluster()).jobs.empty());
      for (const HealthReason& reason : status.notes) {
        if (reason.code == "databases-split") return reason.commands;
      }
      return std::vector<std::string>();
    };
    EXPECT_THAT(commands(), ElementsAre("influxd-ctl placement together", "influxd-ctl rebalance"));
    const std::string name = "db" + std::to_string(shard.value());
    world.Commit(model::SetPlacementRule{name, model::PlacementRule::kSpread});
    EXPECT_THAT(commands(),
                ElementsAre("influxd-ctl placement together -db " + name, "influxd-ctl rebalance"));
    world.Commit(model::UpdateRetentionPolicy{name, "rp", {}, {}, 3U, {}});
    EXPECT_THAT(commands(), ::testing::IsEmpty()) << "a replica is missing";
    StartTask(world, {shard, TaskKind::kRepair, kA, kC, kC});
    EXPECT_THAT(commands(), ElementsAre("influxd-ctl jobs show 1"));
  });
}

TEST(Verification, TheClockThatDiffersFromMostOthersIsAWarning) {
  InWorld([](World& world) {
    const auto warnings = [&](const std::vector<Duration>& offsets) {
      ClusterFacts facts = FactsOf(world);
      facts.health.self_http = "meta";
      CensusReport report = *facts.health.census;
      for (std::size_t i = 0; i < offsets.size(); ++i) {
        NodeActivity activity = *report.nodes[i].activity;
        activity.clock_offset = offsets[i];
        report.nodes[i].activity = std::make_shared<const NodeActivity>(activity);
      }
      facts.health.census = std::make_shared<const CensusReport>(report);
      std::string texts;
      for (const HealthReason& reason : AssessCluster(facts).reasons) texts += reason.text;
      return texts;
    };
    EXPECT_EQ(warnings({seconds(0), seconds(59), seconds(-1)}), "");
    EXPECT_EQ(warnings({seconds(0), seconds(-61), seconds(0)}),
              "the clock of data node data2:8088 is 1m1s behind the others");
    EXPECT_EQ(warnings({hours(-3), hours(-3), hours(-3)}),
              "the clock of server meta is 3h0m0s ahead of the others");
  });
}

TEST(Verification, AShardThatHasExpiredByOurClockIsStillCountedAndPlanned) {
  InWorld([](World& world) {
    world.AddReplicated({kA}, 10);
    world.Commit(
        model::UpdateRetentionPolicy{"db1", "rp", {}, Duration(hours(200)).count(), {}, {}});
    const auto census = world.TakeCensus();
    const WallTime late{Duration(hours(100'000)).count()};
    EXPECT_EQ(census->shards->total, 1U);
    EXPECT_EQ(placement::LayoutOf(world.cluster(), *census, late, {}).shards.size(), 1U);
  });
}

TEST(Verification, APointThatIsOnlyInAQueueIsNotVerified) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.Verify(false);
    world.RunFor(seconds(60));
    ASSERT_TRUE(IsAllVerified(world));
    world.node(kC).Enqueue(kA, shard, {999});
    EXPECT_EQ(StatusOf(world).verified_percent, 0U);
  });
}

TEST(Verification, ANodeThatHidesItsQueuesIsAWarningUntilItShowsThem) {
  InWorld([](World& world) {
    world.AddReplicated({kA, kB}, 10);
    world.Verify(false);
    world.node(kC).hides_queues = true;
    world.RunFor(seconds(40));
    EXPECT_EQ(StatusOf(world).reasons.at(0).code, "handoff-unknown");
    world.node(kC).hides_queues = false;
    world.RunFor(seconds(15));
    EXPECT_TRUE(IsAllVerified(world));
  });
}

void ExpectAComparisonToOverturnAVerdict(unsigned commands_to_lose) {
  InWorld([&](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.Verify(false);
    world.RunFor(seconds(60));
    auto& points = world.node(kB).copies.at(shard).points;
    points.erase(1);
    points.insert(999);  // The size and the version stay.
    world.RunFor(minutes(20));
    ASSERT_TRUE(IsAllVerified(world));
    world.on_step = [&](const model::AdvanceTask& step) {
      if (step.result == model::TaskResult::kDiffers) world.commands_to_lose = commands_to_lose;
    };
    world.Commit(
        model::StartJob{.kind = model::JobKind::kCompare, .tasks = {{shard, TaskKind::kCompare}}});
    world.RunFor(seconds(45 + 10 * commands_to_lose));
    EXPECT_EQ(world.commands_to_lose, 0U);
    EXPECT_EQ(StatusOf(world).verdict, Severity::kWarning);
    EXPECT_EQ(TallyOf(world).incomplete, 1U);
  });
}

TEST(Verification, AComparisonOnRequestOverturnsAVerdictThatListingsSupport) {
  ExpectAComparisonToOverturnAVerdict(0);
}

TEST(Verification, AnOverturnedVerdictIsForgottenAfterFailedCommits) {
  ExpectAComparisonToOverturnAVerdict(3);
}

TEST(Verification, AComparisonOnRequestIsEvidenceAgainstAShardThatTakesWrites) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 1000);
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.node(kB).copies.at(shard).points.erase(1);
    WriteFor(world, shard, minutes(2));
    ASSERT_EQ(TallyOf(world).incomplete, 0U);
    world.Commit(
        model::StartJob{.kind = model::JobKind::kCompare, .tasks = {{shard, TaskKind::kCompare}}});
    WriteFor(world, shard, seconds(50));
    EXPECT_EQ(TallyOf(world).incomplete, 1U);
  });
}

TEST(Verification, TheFindingOfAComparisonOnRequestOutlastsAnOwnersAbsence) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 1000);
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.node(kB).copies.at(shard).points.erase(1);
    world.on_step = [&](const model::AdvanceTask& step) {
      if (step.result == model::TaskResult::kDiffers) world.Crash(kB, seconds(30));
    };
    world.Commit(
        model::StartJob{.kind = model::JobKind::kCompare, .tasks = {{shard, TaskKind::kCompare}}});
    WriteFor(world, shard, minutes(4));
    EXPECT_EQ(TallyOf(world).incomplete, 1U);
  });
}

TEST(Verification, TheFindingOfAComparisonOnRequestOutlastsAJobOnTheShard) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 1000);
    world.Verify(false);
    WriteFor(world, shard, minutes(1));
    world.node(kB).copies.at(shard).points.erase(1);
    const JobId comparison(world
                               .Commit(model::StartJob{.kind = model::JobKind::kCompare,
                                                       .tasks = {{shard, TaskKind::kCompare}}})
                               .value);
    ASSERT_EQ(ResultOf(world, comparison), TaskResult::kDiffers);
    world.Crash(kC, seconds(90));
    StartTask(world, {shard, TaskKind::kAdd, kA, kC});
    WriteFor(world, shard, minutes(5));
    EXPECT_EQ(TallyOf(world).incomplete, 1U);
  });
}

TEST(Verification, AFindingIsNotRecordedAfterTheRepairOfItsShard) {
  for (milliseconds delay{0}; delay < seconds(90); delay += milliseconds(500)) {
    InWorld([&](World& world) {
      const ShardId shard = world.AddReplicated({kA, kB}, 10);
      KeepNewestPoints(world, kB, shard, 5);
      world.Verify(false);
      world.RunFor(delay);
      const JobId repair(world
                             .Commit(model::StartJob{.kind = model::JobKind::kRepair,
                                                     .tasks = {{shard, TaskKind::kRepair}}})
                             .value);
      // A small shard's repair can fit between a comparison and the round that records it.
      world.node(kB).copies.at(shard).points = world.node(kA).copies.at(shard).points;
      world.node(kB).copies.at(shard).Touch();
      world.Commit(model::AdvanceTask{
          .job = repair, .to = TaskStep::kFinished, .result = TaskResult::kDone});
      for (int second = 0; second < 15; ++second) {
        ASSERT_EQ(TallyOf(world).incomplete, 0U) << "repaired after " << delay.count() << " ms";
        world.RunFor(seconds(1));
      }
    });
  }
}

TEST(Verification, AServerWithOldMetadataSaysNothingAboutShards) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.Commit(model::RemoveShardOwner{shard, kB});
    HealthFacts facts = FactsOf(world).health;
    ASSERT_FALSE(Assess(facts).reasons.empty());
    facts.readability = Member::Readability::kStale;
    EXPECT_EQ(Assess(facts).reasons.size(), 1U);
    EXPECT_EQ(Assess(facts).reasons.at(0).code, "catching-up");
    facts.readability = Member::Readability::kFresh;
    facts.raft->leadership = {};
    EXPECT_EQ(Assess(facts).reasons.size(), 1U);
    EXPECT_EQ(Assess(facts).reasons.at(0).code, "no-leader");
  });
}

TEST(Verification, NamesEachIncompleteReplicaOfThree) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB, kC}, 10);
    KeepNewestPoints(world, kA, shard, 9);
    KeepNewestPoints(world, kB, shard, 9);
    world.Verify(false);
    world.RunFor(seconds(90));
    EXPECT_THAT(TallyOf(world).faults.at(0).standing.incomplete, ElementsAre(kA, kB));
  });
}

TEST(Verification, ReportsADamagedFileAndForgetsADroppedShard) {
  InWorld([](World& world) {
    const ShardId shard = world.AddReplicated({kA, kB}, 10);
    world.unmergeable.insert(shard);
    world.Verify(true);
    world.RunFor(seconds(60));
    EXPECT_EQ(TallyOf(world).faults.at(0).standing.problem, "a damaged file");
    EXPECT_EQ(StatusOf(world).reasons.at(0).code, "replicas-incomparable");
    world.Commit(model::DropDatabase{"db1"});
    world.RunFor(seconds(20));
    EXPECT_TRUE(model::ObservationsOf(world.cluster()).verdicts.empty());
  });
}

TEST(Verification, HealComparesFirstEvenWithoutVerification) {
  InWorld([](World& world) {
    world.AddReplicated({kA, kB, kC}, 10);
    const ShardId incomplete = world.AddReplicated({kA, kB, kC}, 10);
    KeepNewestPoints(world, kC, incomplete, 9);
    const auto census = world.TakeCensus();
    placement::Layout layout = placement::LayoutOf(world.cluster(), *census, WallTime{}, {});
    world.verifier().MarkFlaws(world.cluster(), *census, &layout);
    const placement::Plan plan = placement::PlanHeal(layout);
    ASSERT_EQ(plan.moves.size(), 1U);
    EXPECT_EQ(plan.moves[0].shard, incomplete);
    EXPECT_EQ(plan.moves[0].reason, "the replica on data3:8088 is incomplete");
  });
}

std::string ConditionsOfCopies(World& world) {
  const auto census = world.TakeCensus();
  std::string text;
  for (const auto& [id, shard] : world.shards) {
    for (const fitness::JudgedCopy& copy : fitness::Judge(*census).OfShard(id).copies) {
      text += "; shard " + std::to_string(id.value()) + " on " + copy.address() + ":";
      for (const std::string& name : NamesOf(copy.conditions)) text += " " + name;
    }
  }
  return text;
}

/// Node 1 never loses files, and gets every point, so that a repair is always possible.
void CauseRandomFault(World& world, const std::vector<ShardId>& shards) {
  Random& random = world.random();
  const NodeId victim(2 + random.Below(2));
  const ShardId shard = shards[random.Below(shards.size())];
  switch (random.Below(5)) {
    case 0:
      return world.ChangeLeader();
    case 1:
      return world.Crash(victim, milliseconds(random.Below(30'000)));
    case 2:
      for (const NodeId holder : {kA, kB, kC}) world.node(holder).queues.erase({victim, shard});
      return;
    case 3:
      world.node(victim).copies.erase(shard);
      return;
    default:
      if (Holds(world, victim, shard)) {
        KeepNewestPoints(world, victim, shard,
                         random.Below(world.node(victim).copies[shard].points.size() + 1));
      }
  }
}

TEST(Verification, OkAndFullyVerifiedMeansThatEveryOwnerHasEveryPoint) {
  const char* wanted = std::getenv("ALMANAC_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread.
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 40;
  std::uint64_t damaged_runs = 0;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    testing::sim::InShardWorld(seed, 3, [&](World& world) {
      const std::vector<ShardId> shards = {world.AddReplicated({kA, kB}, 20),
                                           world.AddReplicated({kA, kB, kC}, 20)};
      const bool repairs = seed % 4 != 0;
      world.Verify(repairs);
      world.lost_outcome_chance = 0.05;
      for (int round = 0; round < 400; ++round) {
        if (round / 80 % 2 == 0) world.Write(shards[world.random().Below(2)]);
        if (world.random().Chance(0.04)) CauseRandomFault(world, shards);
        world.RunFor(milliseconds(500));
      }
      world.RunFor(World::kGrace);  // The last writes are acknowledged.
      if (world.MissingPoints() > 0) ++damaged_runs;
      // Only a restart ends the condition `unloaded`, of a node that has started without its files.
      world.RunFor(minutes(11));
      for (const NodeId node : {kB, kC}) {
        if (!model::DisksOf(world.cluster()).Find(node)->unloaded.empty())
          world.Crash(node, seconds(1));
      }
      const Instant end = world.now() + minutes(repairs ? 29 : 4);
      while (world.now() < end && !IsAllVerified(world)) world.RunFor(seconds(1));
      if (repairs || IsAllVerified(world)) {
        EXPECT_TRUE(IsAllVerified(world)) << ConditionsOfCopies(world);
        EXPECT_EQ(world.MissingPoints(), 0U);
      } else {
        EXPECT_EQ(StatusOf(world).verdict == Severity::kOk, world.MissingPoints() == 0);
      }
    });
  }
  EXPECT_GT(damaged_runs, seeds / 2);
}

}  // namespace
}  // namespace almanac::supervisor::job_test
