// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <array>
#include <map>
#include <utility>

#include "testing/kits/planner_test_kit.h"

namespace almanac::supervisor::placement {
namespace {

TEST(Rebalance, MeetsEveryRuleOrRefusesAndLeavesNothingForASecondRun) {
  std::size_t moves = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    const Layout layout = RandomLayout(seed);
    const Plan plan = PlanRebalance(layout);
    const Layout after = Executed(layout, plan);
    moves += plan.moves.size();
    Shard everywhere{ShardId(0), 1, {}};
    for (NodeIndex node = 0; node < layout.nodes.size(); ++node) {
      if (layout.nodes[node].keeps_shards()) everywhere.owners.push_back({node});
    }
    for (const Shard& shard : after.shards) {
      if (IsRefused(plan, shard)) continue;
      EXPECT_EQ(shard.owners.size(), std::min(shard.replica_n, layout.nodes.size()));
      EXPECT_EQ(ZonesOf(after, shard), std::min(shard.owners.size(), ZonesOf(after, everywhere)));
      for (const Replica& replica : shard.owners) EXPECT_TRUE(HasOwner(everywhere, replica.node));
    }
    const Plan second = PlanRebalance(after);
    EXPECT_EQ(second.moves.size(), 0U);
    for (NodeIndex node = 0; node < layout.nodes.size(); ++node) {
      EXPECT_EQ(second.before[node].bytes, plan.after[node].bytes);
    }
  }
  EXPECT_GT(moves, kLayouts);
}

TEST(Rebalance, FillsANewNodeWithTheFewestMoves) {
  Layout layout = NodesIn("---");
  for (int i = 0; i < 36; ++i) AddShard(&layout, {0, 1});
  const Plan plan = PlanRebalance(layout);
  ASSERT_THAT(plan.moves, SizeIs(24));
  for (const Usage& usage : plan.after) EXPECT_EQ(usage.bytes, 24'000);
  EXPECT_EQ(plan.moves[0].reason, "spreads each retention policy over the nodes");
}

TEST(Rebalance, EndsWithinFivePercentAndMovesLittleMoreThanItMust) {
  SeededRandom random(1);
  Layout layout = NodesIn("abcabcabcabc");
  for (int i = 0; i < 2000; ++i) {
    const NodeIndex first = random.Below(9);
    AddShard(&layout, {first, (first + 1) % 9}, std::uint64_t{1000} << random.Below(10));
  }
  const Plan plan = PlanRebalance(layout);
  double total = 0;
  double moved = 0;
  for (const Usage& usage : plan.after) total += static_cast<double>(usage.bytes);
  for (const Move& move : plan.moves) moved += static_cast<double>(move.bytes);
  for (const Usage& usage : plan.after) {
    EXPECT_NEAR(static_cast<double>(usage.bytes), total / 12, total / 12 * 0.05);
  }
  EXPECT_LT(moved, total / 4 * 1.1);
  EXPECT_LT(plan.moves.size(), 4000U / 4 * 11 / 10);
}

TEST(Rebalance, EvensOutAHundredThousandShardsOnAHundredNodes) {
  SeededRandom random(1);
  std::string zones;
  for (int i = 0; i < 25; ++i) zones += "abcd";
  Layout layout = NodesIn(zones);
  for (int i = 0; i < 100'000; ++i) {
    const NodeIndex first = random.Below(50);
    AddShard(&layout, {first, (first + 1 + random.Below(49)) % 50},
             std::uint64_t{1} << (20 + random.Below(11)));
  }
  const Plan plan = PlanRebalance(layout);
  const auto [emptiest, fullest] = std::ranges::minmax(plan.after, {}, &Usage::bytes);
  EXPECT_LE(fullest.bytes - emptiest.bytes, emptiest.bytes / 20);
}

TEST(Rebalance, EvensOutBytesWithShardsWhoseTimeIsOverFirst) {
  Layout layout = NodesIn("--");
  for (std::size_t i = 0; i < 8; ++i) {
    Shard& shard = AddShard(&layout, {0});
    shard.is_over = i >= 5;
    shard.policy = i;
  }
  const Plan plan = PlanRebalance(layout);
  ASSERT_THAT(plan.moves, SizeIs(4));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(plan.moves[i].shard, ShardId(6 + i));
}

TEST(Rebalance, DoesNotTradeOneImbalanceForAnother) {
  Layout layout = NodesIn("--");
  AddShard(&layout, {0}, 1000);
  AddShard(&layout, {0}, 1010);
  AddShard(&layout, {1}, 990);
  EXPECT_THAT(PlanRebalance(layout).moves, IsEmpty());
}

TEST(Rebalance, ExplainsCopiesDropsAndZoneMoves) {
  Layout layout = NodesIn("aab");
  AddShard(&layout, {0}, 0).replica_n = 2;
  AddShard(&layout, {0, 1}, 0);
  AddShard(&layout, {0, 1, 2}, 0).replica_n = 2;
  const Plan plan = PlanRebalance(layout);
  ASSERT_THAT(plan.moves, SizeIs(3));
  EXPECT_EQ(plan.moves[0].reason, "it has 1 replica, and its policy wants 2");
  EXPECT_EQ(plan.moves[0].destination, 2U);
  EXPECT_EQ(plan.moves[1].reason, "2 replicas share zone a");
  EXPECT_EQ(plan.moves[2].reason, "it has 3 replicas, and its policy wants 2");
  EXPECT_NE(plan.moves[2].source, 2U);
}

TEST(Rebalance, LeavesTheShardsOfADownNodeToHeal) {
  Layout layout = NodesIn("---");
  layout.nodes[1].conditions.Set(fitness::Condition::kDown);
  AddShard(&layout, {0, 1});
  AddShard(&layout, {0});
  const Plan plan = PlanRebalance(layout);
  ASSERT_THAT(plan.refusals, SizeIs(1));
  EXPECT_EQ(plan.refusals[0].reason, "owner n1 is down; start it, or run `heal`");
  ASSERT_THAT(plan.warnings, SizeIs(1));
  EXPECT_THAT(plan.warnings[0], HasSubstr("n1 is down"));
}

/// Healthy nodes without zones, of which the last ones are new, and policies of different sizes.
Layout GrownLayout(std::uint64_t seed) {
  SeededRandom random(seed);
  const std::size_t old = 2 + random.Below(4);
  Layout layout = NodesIn(std::string(old + 1 + random.Below(3), '-'));
  for (std::size_t policy = random.Below(4) + 1; policy-- > 0;) {
    const std::uint64_t size = std::uint64_t{1000} << random.Below(20);
    const bool is_replicated = random.Chance(0.5);
    for (std::uint64_t left = 1 + random.Below(20); left > 0; --left) {
      std::vector<NodeIndex> owners = {random.Below(old)};
      if (is_replicated) owners.push_back((owners[0] + 1) % old);
      Shard& shard = AddShard(&layout, owners, size + random.Below(3 * size));
      shard.policy = policy;
      shard.is_over = random.Chance(0.7);
      for (Replica& replica : shard.owners) replica.is_hot = seed % 2 == 0;
    }
  }
  return layout;
}

TEST(Rebalance, SpreadsEachPolicyAndItsCurrentShards) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    const Layout layout = GrownLayout(seed);
    std::map<std::pair<std::size_t, bool>, std::vector<int>> counts;
    for (const Shard& shard : Executed(layout, PlanRebalance(layout)).shards) {
      for (const bool only_current : {false, true}) {
        std::vector<int>& of_nodes = counts[{shard.policy, only_current}];
        of_nodes.resize(layout.nodes.size());
        if (only_current && shard.is_over) continue;
        for (const Replica& replica : shard.owners) ++of_nodes[replica.node];
      }
    }
    for (const auto& [tier, of_nodes] : counts) {
      EXPECT_LE(std::ranges::max(of_nodes) - std::ranges::min(of_nodes), 1) << tier.first;
    }
  }
}

TEST(Rebalance, PlansNothingAgainWhateverFlushesAndCompactionsDoToTheSizes) {
  std::size_t warned = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    const Layout layout = seed % 3 == 0 ? RandomLayout(seed) : GrownLayout(seed);
    Layout after = Executed(layout, PlanRebalance(layout));
    for (Shard& shard : after.shards) {
      for (Replica& replica : shard.owners) {
        if (replica.bytes > 0U)
          replica.bytes = 1 + replica.bytes.value_or(0) / (1 + random.Below(40));
        replica.is_hot = random.Chance(0.5);
      }
    }
    const Plan second = PlanRebalance(after, {.is_repeat = true});
    EXPECT_EQ(second.moves.size(), 0U);
    if (seed % 3 == 0) continue;
    EXPECT_EQ(second.warnings.empty(), PlanRebalance(after).moves.empty());
    warned += second.warnings.size();
  }
  EXPECT_GT(warned, 0U);
}

TEST(Rebalance, DoesNotTakeUnflushedBytesForSize) {
  // Each shard is a policy of its own, so only bytes can cause a move.
  Layout layout = NodesIn("--");
  for (std::size_t i = 0; i < 8; ++i) {
    const bool is_hot = i < 4;
    Shard& shard = AddShard(&layout, {is_hot ? 0U : 1U}, is_hot ? 20'000'000 : 1'000'000);
    shard.policy = i;
    shard.owners[0].is_hot = is_hot;
  }
  EXPECT_THAT(PlanRebalance(layout).moves, IsEmpty());
  for (std::size_t i = 0; i < 4; ++i) layout.shards[i].owners[0].bytes = 2'000'000'000;
  EXPECT_THAT(PlanRebalance(layout).moves, SizeIs(2)) << "no log is that large";
}

TEST(Rebalance, LeavesNothingForASecondRunUnlessANodeWasShortOfRoom) {
  std::size_t checked = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = TightLayout(seed);
    for (Node& node : layout.nodes) {
      if (node.capacity && seed % 4 != 0) *node.capacity *= 1000;
    }
    const Plan plan = PlanRebalance(layout);
    if (::testing::Value(plan.warnings, ::testing::Contains(HasSubstr("fewer shards")))) continue;
    EXPECT_EQ(PlanRebalance(Executed(layout, plan)).moves.size(), 0U);
    ++checked;
  }
  EXPECT_GT(checked, kLayouts / 2);
}

TEST(Rebalance, IgnoresInternalExceptAgainstACapacity) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = GrownLayout(seed);
    const Plan without = PlanRebalance(layout);
    for (const NodeIndex node : {0U, 0U, 1U}) {
      AddShard(&layout, {node}, std::uint64_t{1} << 40U).is_expendable = true;
    }
    const Plan with = PlanRebalance(layout);
    EXPECT_TRUE(std::ranges::equal(with.moves, without.moves, [](const Move& a, const Move& b) {
      return a.shard == b.shard && a.source == b.source && a.destination == b.destination;
    }));
  }
  Layout layout = NodesIn("--");
  layout.capacity_percent = 85;
  layout.nodes[1].capacity = 100'000;
  for (int i = 0; i < 20; ++i) AddShard(&layout, {0});
  AddShard(&layout, {1}, 82'000).is_expendable = true;
  const Plan plan = PlanRebalance(layout);
  EXPECT_THAT(plan.moves, SizeIs(3));
  EXPECT_THAT(plan.warnings, ::testing::ElementsAre(HasSubstr("n1 gets fewer shards")));
}

TEST(Rebalance, WeightsNodesByCapacityAndGivesOneWithoutTheMean) {
  Layout layout = NodesIn("---");
  layout.nodes[0].capacity = 1'000'000;
  layout.nodes[1].capacity = 3'000'000;
  for (int i = 0; i < 60; ++i) AddShard(&layout, {0});
  const Plan plan = PlanRebalance(layout);
  const std::array<double, 3> shares = {10, 30, 20};
  for (NodeIndex node = 0; node < 3; ++node) {
    EXPECT_NEAR(static_cast<double>(plan.after[node].shards), shares.at(node), 1);
  }
}

TEST(Rebalance, ExchangesShardsWhenCountsAreEvenAndBytesAreNot) {
  Layout layout = NodesIn("--");
  for (int i = 0; i < 4; ++i) {
    AddShard(&layout, {0}, 9000);
    AddShard(&layout, {1}, 1000);
  }
  const Plan plan = PlanRebalance(layout);
  EXPECT_THAT(plan.moves, SizeIs(4));
  for (const Usage& usage : plan.after) EXPECT_EQ(usage.bytes, 20'000);
  const auto large = std::ranges::find(plan.moves, 9000U, &Move::bytes);
  ASSERT_NE(large, plan.moves.end());
  EXPECT_EQ(large->reason, "evens out bytes: the source holds 35.1 KiB, the destination 3.9 KiB");
}

TEST(Rebalance, SkipsSmallDifferences) {
  Layout layout = NodesIn("--");
  for (NodeIndex i = 0; i < 204; ++i) AddShard(&layout, {i < 104 ? 0U : 1U});
  EXPECT_THAT(PlanRebalance(layout).moves, IsEmpty());
}

TEST(Rebalance, ChangesNoExcludedShard) {
  std::size_t moves = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    Layout layout = RandomLayout(seed);
    for (Shard& shard : layout.shards) shard.is_excluded = shard.policy != 1;
    const Plan plan = PlanRebalance(layout);
    for (const Move& move : plan.moves) EXPECT_EQ(layout.shards[move.shard.value() - 1].policy, 1U);
    for (const Shard& shard : layout.shards)
      EXPECT_FALSE(shard.is_excluded && IsRefused(plan, shard));
    moves += plan.moves.size();
  }
  EXPECT_GT(moves, 0U);
}

TEST(Rebalance, RefusesHeldShardsOnlyIfTheyWouldMove) {
  for (const bool is_even : {false, true}) {
    Layout layout{{{NodeId(1), "a"}, {NodeId(2), "b"}}, {}};
    for (std::uint64_t id = 1; id <= 4; ++id) {
      Replica replica{is_even ? id % 2 : 0, 1'000'000};
      replica.conditions = {fitness::Condition::kClaimed};
      layout.shards.push_back({ShardId(id), 1, {replica}});
    }
    const Plan plan = PlanRebalance(layout);
    EXPECT_TRUE(plan.moves.empty());
    EXPECT_EQ(plan.refusals.size(), is_even ? 0U : 2U);
    for (const Refusal& refusal : plan.refusals) {
      EXPECT_NE(refusal.reason.find("a running `restore -merge`"), std::string::npos);
    }
  }
}

TEST(Rebalance, NamesTheJobThatHoldsShardsWhichWouldMove) {
  for (const bool is_even : {false, true}) {
    Layout layout{{{NodeId(1), "a"}, {NodeId(2), "b"}}, {}};
    for (std::uint64_t id = 1; id <= 4; ++id) {
      layout.shards.push_back({ShardId(id), 1, {Replica{is_even ? id % 2 : 0, 1'000'000}}});
      layout.shards.back().job = 7;
    }
    const Plan plan = PlanRebalance(layout);
    EXPECT_TRUE(plan.moves.empty());
    EXPECT_TRUE(plan.refusals.empty());
    EXPECT_EQ(plan.warnings.size(), is_even ? 0U : 1U);
    for (const std::string& warning : plan.warnings) {
      EXPECT_TRUE(warning.starts_with("job 7 holds shards")) << warning;
    }
  }
}

TEST(Rebalance, InLimitedRunsEndsAndMovesNoReplicaTwice) {
  for (std::uint64_t seed = 0; seed < kLayouts / 5; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = GrownLayout(seed);
    const std::size_t limit = 1 + seed % 3;
    std::set<std::pair<ShardId, NodeIndex>> placed;
    for (Plan plan; !(plan = PlanRebalance(layout, {limit})).moves.empty();) {
      ASSERT_LE(plan.moves.size(), limit);
      for (const Move& move : plan.moves) ASSERT_FALSE(placed.contains({move.shard, move.source}));
      for (const Move& move : plan.moves) placed.emplace(move.shard, move.destination);
      layout = Executed(layout, plan);
      for (Shard& shard : layout.shards) {
        for (Replica& at : shard.owners) at.is_pinned = placed.contains({shard.id, at.node});
      }
      EXPECT_TRUE(std::ranges::equal(PlanHeal(layout).before, plan.after, {}, &Usage::bytes,
                                     &Usage::bytes));
    }
    EXPECT_FALSE(placed.empty() && layout.shards.size() > 30);
  }
}

}  // namespace
}  // namespace almanac::supervisor::placement
