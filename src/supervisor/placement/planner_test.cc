// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/planner.h"

#include "base/text/quantities.h"
#include "testing/kits/planner_test_kit.h"

namespace almanac::supervisor::placement {
namespace {

/// Returns how many moves send bytes to a node that has a capacity.
std::size_t ExpectWithinCapacity(const Layout& layout, const Plan& plan) {
  std::vector<std::uint64_t> held(layout.nodes.size());
  for (const Shard& shard : layout.shards) {
    for (const Replica& replica : shard.owners) held[replica.node] += replica.bytes.value_or(0);
  }
  std::size_t checked = 0;
  const auto send = [&](NodeIndex to, std::uint64_t bytes) {
    const Node& node = layout.nodes[to];
    EXPECT_FALSE(node.is_full());
    held[to] += bytes;
    if (!node.capacity) return;
    ++checked;
    EXPECT_LE((held[to] + node.arriving_bytes) * 100, *node.capacity * layout.capacity_percent);
    EXPECT_LE(held[to] + node.arriving_bytes + bytes, *node.capacity);
  };
  for (const Move& move : plan.moves) {
    if (move.destination != kNoNode) send(move.destination, move.bytes);
    if (move.action != Action::kRepair || move.bytes == 0) continue;
    for (const Replica& replica : layout.shards[move.shard.value() - 1].owners) {
      if (!replica.bytes) send(replica.node, move.bytes);
    }
  }
  return checked;
}

TEST(EveryPlan, StaysWithinCapacitiesAndSendsNothingToAFullNode) {
  std::size_t checked = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = TightLayout(seed);
    checked += ExpectWithinCapacity(layout, PlanRebalance(layout));
    checked += ExpectWithinCapacity(layout, PlanHeal(layout));
    checked += ExpectWithinCapacity(layout, PlanRepair(layout));
    for (const Shard& shard : layout.shards) {
      checked += ExpectWithinCapacity(layout, PlanMove(layout, shard.id, shard.owners[0].node, 1));
    }
    layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
    checked += ExpectWithinCapacity(layout, PlanDrain(layout, 0));
  }
  EXPECT_GT(checked, kLayouts);
}

TEST(EveryPlan, NamesTheLackOfRoomThatStopsIt) {
  Layout layout = NodesIn("--");
  layout.capacity_percent = 85;
  layout.nodes[1].capacity = 10'000;
  layout.nodes[1].listed_bytes = 7501;
  AddShard(&layout, {0});
  EXPECT_THAT(PlanMove(layout, ShardId(1), 0, 1).refusals.at(0).reason, HasSubstr("exceeds 85 %"));
  layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
  EXPECT_THAT(PlanDrain(layout, 0).refusals.at(0).reason, HasSubstr("no other data node has room"));
  layout.nodes[1].listed_bytes = 7500;
  EXPECT_THAT(PlanDrain(layout, 0).moves, SizeIs(1));
  layout.nodes[1].conditions.Set(fitness::Condition::kFull);
  EXPECT_THAT(PlanDrain(layout, 0).refusals.at(0).reason, HasSubstr("run `clear-full n1`"));
  layout.shards[0].owners.push_back({1});
  EXPECT_THAT(PlanRepair(layout).refusals.at(0).reason, HasSubstr("run `clear-full n1`"));
  EXPECT_THAT(PlanComparison(layout).moves, SizeIs(1));
}

TEST(Heal, TellsAnIndexThatLacksSeriesFromAReplicaThatLacksPoints) {
  Layout layout = NodesIn("--");
  Replica& replica = AddShard(&layout, {0, 1}).owners[1];
  replica.is_incomplete = true;
  EXPECT_EQ(PlanHeal(layout).moves.at(0).reason, "the replica on n1 is incomplete");
  replica.is_only_unindexed = true;
  EXPECT_EQ(PlanHeal(layout).moves.at(0).reason, "the index lacks series on n1");
}

TEST(Drain, EmptiesTheNodeOrRefusesAndTouchesNothingElse) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = RandomLayout(seed);
    layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
    const Plan plan = PlanDrain(layout, 0);
    for (const Shard& shard : Executed(layout, plan).shards) {
      EXPECT_EQ(HasOwner(shard, 0), IsRefused(plan, shard));
    }
    for (const Move& move : plan.moves) EXPECT_TRUE(move.source == 0 || move.replaced == 0);
  }
}

TEST(Drain, ReassignsAndReportsAnUnlistedCopy) {
  Layout layout = NodesIn("--");
  layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
  AddShard(&layout, {0}).owners[0].bytes.reset();
  const Plan plan = PlanDrain(layout, 0);
  ASSERT_THAT(plan.moves, SizeIs(1));
  EXPECT_THAT(plan.moves[0].reason, HasSubstr("n0 is draining; n0 does not list the shard"));
}

TEST(Drain, NeverLowersTheNumberOfReplicas) {
  Layout layout = NodesIn("--");
  layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
  AddShard(&layout, {0, 1});
  const Plan plan = PlanDrain(layout, 0);
  EXPECT_THAT(plan.moves, IsEmpty());
  ASSERT_THAT(plan.refusals, SizeIs(1));
  EXPECT_THAT(plan.refusals[0].reason, HasSubstr("add a data node, or lower the replication"));
}

TEST(Heal, RestoresEveryShardOrRefusesAndRemovesNoLiveReplica) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    const Layout layout = RandomLayout(seed);
    const Plan plan = PlanHeal(layout);
    const Layout after = Executed(layout, plan);
    for (const Shard& shard : after.shards) {
      if (IsRefused(plan, shard)) continue;
      EXPECT_EQ(LiveReplicas(after, shard), shard.owners.size());
      EXPECT_GE(shard.owners.size(), std::min(shard.replica_n, layout.nodes.size()));
    }
    for (const Move& move : plan.moves) {
      EXPECT_TRUE(move.action < Action::kMove || !layout.nodes[move.source].is_up());
    }
    EXPECT_EQ(PlanHeal(after).moves.size(), 0U);
  }
}

TEST(Heal, CopiesFromTheLargestReplicaIntoTheLostZone) {
  Layout layout = NodesIn("abcac");
  layout.nodes[2].conditions.Set(fitness::Condition::kDown);
  AddShard(&layout, {0, 1, 2}).owners[1].bytes = 2000;
  const Plan plan = PlanHeal(layout);
  ASSERT_THAT(plan.moves, SizeIs(1));
  EXPECT_EQ(plan.moves[0].action, Action::kReplace);
  EXPECT_EQ(plan.moves[0].source, 1U);
  EXPECT_EQ(plan.moves[0].destination, 4U);
  EXPECT_EQ(plan.moves[0].reason, "n2 is down");
}

TEST(Heal, RefillsAnEmptyOwnerAndIgnoresLostStatistics) {
  Layout layout = NodesIn("---");
  layout.nodes[2].conditions.Set(fitness::Condition::kDown);
  AddShard(&layout, {0, 1}).owners[1].bytes.reset();
  AddShard(&layout, {2}).is_expendable = true;
  AddShard(&layout, {2});
  const Plan plan = PlanHeal(layout);
  ASSERT_THAT(plan.moves, SizeIs(1));
  EXPECT_EQ(plan.moves[0].action, Action::kRepair);
  ASSERT_THAT(plan.refusals, SizeIs(1));
  EXPECT_EQ(plan.refusals[0].shard, ShardId(3));
}

TEST(Heal, KeepsADownOwnerThatHasTheOnlyCopy) {
  Layout layout = NodesIn("---");
  layout.nodes[1].conditions.Set(fitness::Condition::kDown);
  AddShard(&layout, {0, 1}).owners[0].bytes.reset();
  const Plan plan = PlanHeal(layout);
  EXPECT_THAT(plan.moves, IsEmpty());
  ASSERT_THAT(plan.refusals, SizeIs(1));
  EXPECT_THAT(plan.refusals[0].reason, HasSubstr("no running owner has a copy; start n1"));
}

TEST(Heal, TakesNoDisplacedCopyAsASourceAndNamesWhatIsNotKnownYet) {
  Layout layout = NodesIn("----");
  layout.nodes[0].conditions = {fitness::Condition::kDown};
  layout.nodes[3].conditions = {fitness::Condition::kDiskUnknown};
  AddShard(&layout, {0, 1}, 0).owners[1].conditions = {fitness::Condition::kDisplaced};
  AddShard(&layout, {2, 3});
  const Plan plan = PlanHeal(layout);
  EXPECT_THAT(plan.moves, IsEmpty());
  ASSERT_THAT(plan.refusals, SizeIs(2));
  EXPECT_THAT(plan.refusals[0].reason, HasSubstr("n1 runs on a new or old disk (displaced)"));
  EXPECT_THAT(plan.refusals[1].reason, HasSubstr("(disk-unknown)"));
}

TEST(Maintenance, AMarkedNodeGetsNoShardAndKeepsNoneAlone) {
  Layout layout = NodesIn("--");
  layout.nodes[1].conditions = {fitness::Condition::kMaintenance};
  for (int i = 0; i < 4; ++i) AddShard(&layout, {0});
  const Plan balanced = PlanRebalance(layout);
  EXPECT_THAT(balanced.moves, IsEmpty());
  EXPECT_THAT(balanced.warnings, ::testing::Contains(HasSubstr("n1 is in maintenance")));
  EXPECT_THAT(PlanMove(layout, ShardId(1), 0, 1).refusals.at(0).reason,
              HasSubstr("in maintenance"));
  AddShard(&layout, {0, 1}).replica_n = 1;
  layout.nodes[0].conditions = {fitness::Condition::kDraining};
  const Plan drained = PlanDrain(layout, 0);
  EXPECT_THAT(drained.moves, IsEmpty());
  ASSERT_THAT(drained.refusals, SizeIs(5));
  for (const Refusal& refusal : drained.refusals) {
    EXPECT_THAT(refusal.reason, HasSubstr("n1 is in maintenance"));
  }
}

TEST(Maintenance, AMarkedNodeIsStillRepaired) {
  Layout layout = NodesIn("--");
  layout.nodes[1].conditions = {fitness::Condition::kMaintenance};
  AddShard(&layout, {0, 1}).owners[1].bytes.reset();
  const Plan plan = PlanHeal(layout);
  EXPECT_THAT(plan.refusals, IsEmpty());
  EXPECT_EQ(plan.moves.at(0).action, Action::kRepair);
}

TEST(Heal, OfOneNodeLeavesOtherDownNodesAlone) {
  Layout layout = NodesIn("----");
  layout.nodes[1].conditions = layout.nodes[2].conditions = {fitness::Condition::kDown};
  AddShard(&layout, {0, 1});
  AddShard(&layout, {0, 2});
  const Plan plan = PlanHeal(layout, std::vector<NodeIndex>{2});
  ASSERT_THAT(plan.moves, SizeIs(1));
  EXPECT_EQ(plan.moves[0].replaced, 2U);
}

TEST(SingleMove, IsRefusedWithItsReason) {
  Layout layout = NodesIn("abb---");
  layout.nodes[3].conditions.Set(fitness::Condition::kDown);
  layout.nodes[4].conditions.Set(fitness::Condition::kDraining);
  AddShard(&layout, {0, 1});
  AddShard(&layout, {0}).job = 9;
  AddShard(&layout, {3});
  const auto why = [&layout](std::uint64_t shard, NodeIndex from, NodeIndex to) {
    const Plan plan = PlanMove(layout, ShardId(shard), from, to);
    EXPECT_EQ(plan.moves.size() + plan.refusals.size(), 1U);
    return plan.refusals.empty() ? "" : plan.refusals[0].reason;
  };
  EXPECT_EQ(why(1, 0, 5), "");
  EXPECT_EQ(why(1, 1, 2), "");
  EXPECT_THAT(why(1, 0, 2), HasSubstr("zone b already holds a replica"));
  EXPECT_THAT(why(1, 0, 1), HasSubstr("n1 already owns it"));
  EXPECT_THAT(why(1, 2, 5), HasSubstr("n2 does not own it"));
  EXPECT_THAT(why(1, 0, 3), HasSubstr("n3 is down"));
  EXPECT_THAT(why(1, 0, 4), HasSubstr("n4 is draining"));
  EXPECT_THAT(why(2, 0, 5), HasSubstr("job 9 is working on it"));
  EXPECT_THAT(why(3, 3, 5), HasSubstr("run `heal`"));
  EXPECT_THAT(why(4, 0, 5), HasSubstr("expired"));
}

TEST(Repair, CoversShardsWhoseOwnersAreUp) {
  Layout layout = NodesIn("---");
  layout.nodes[2].conditions.Set(fitness::Condition::kDown);
  AddShard(&layout, {0});
  AddShard(&layout, {0, 1});
  AddShard(&layout, {0, 2});
  AddShard(&layout, {0}).is_expendable = true;
  AddShard(&layout, {0}).owners[0].bytes.reset();
  AddShard(&layout, {2});
  const Plan plan = PlanRepair(layout);
  ASSERT_THAT(plan.moves, SizeIs(2));
  EXPECT_EQ(plan.moves[0].shard, ShardId(1));
  EXPECT_EQ(plan.moves[1].shard, ShardId(2));
  EXPECT_THAT(plan.warnings.at(0), HasSubstr("the index of 1 shard with one replica"));
  ASSERT_THAT(plan.refusals, SizeIs(1));
  EXPECT_EQ(plan.refusals[0].shard, ShardId(3));
}

TEST(Quantities, UseBinaryUnits) {
  EXPECT_EQ(FormatBytes(1023), "1023 B");
  EXPECT_EQ(FormatBytes(1536), "1.5 KiB");
  EXPECT_EQ(FormatBytes(std::uint64_t{12} << 30U), "12.0 GiB");
  EXPECT_EQ(FormatBytes(~std::uint64_t{0}), "16383.9 PiB");
}

}  // namespace
}  // namespace almanac::supervisor::placement
