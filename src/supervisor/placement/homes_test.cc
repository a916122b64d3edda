// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <map>

#include "supervisor/placement/planner.h"
#include "testing/kits/planner_test_kit.h"

namespace almanac::supervisor::placement {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

/// One policy with a shard of `bytes` for each entry of `shards`.
void AddDatabase(Layout* layout, const std::vector<NodeIndex>& homes,
                 const std::vector<std::vector<NodeIndex>>& shards, std::uint64_t bytes = 1000) {
  const DatabaseIndex at = layout->databases.size();
  layout->databases.push_back({"d" + std::to_string(at), homes, {shards.front().size()}});
  for (const std::vector<NodeIndex>& owners : shards) {
    Shard& shard = AddShard(layout, owners, bytes);
    shard.database = shard.policy = at;
  }
}

Layout WithHomesExecuted(const Layout& layout, const Plan& plan) {
  Layout after = Executed(layout, plan);
  for (const NewHomes& each : plan.homes) after.databases[each.database].homes = each.homes;
  return after;
}

bool IsOnItsHomes(const Layout& layout, const Shard& shard) {
  const std::vector<NodeIndex>& homes = layout.databases[shard.database].homes;
  const std::size_t wanted = std::min(shard.replica_n, layout.nodes.size());
  return homes.size() >= wanted && shard.owners.size() == wanted &&
         std::ranges::all_of(std::span(homes).first(wanted),
                             [&](NodeIndex home) { return HasOwner(shard, home); });
}

void ExpectAllOnHomes(const Layout& layout) {
  for (const Shard& shard : layout.shards) {
    EXPECT_TRUE(IsOnItsHomes(layout, shard)) << "shard " << shard.id.value();
  }
}

/// Keeps the policies of even number together, two in each database.
Layout WithDatabases(Layout layout) {
  std::map<std::size_t, std::size_t> factors;
  layout.databases = {{"d0"}, {"d1"}};
  for (Shard& shard : layout.shards) {
    if (shard.is_expendable || shard.policy % 2 == 1) continue;
    shard.replica_n = factors.emplace(shard.policy, shard.replica_n).first->second;
    shard.database = shard.policy / 4;
    layout.databases[shard.database].factors.insert(shard.replica_n);
  }
  return layout;
}

TEST(Together, RebalanceGathersEveryDatabaseAndThenHasNothingToDo) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = WithDatabases(RandomLayout(seed));
    for (Node& node : layout.nodes) node = {node.id, node.address, node.zone};
    for (Shard& shard : layout.shards) shard.job = 0;
    const Plan plan = PlanRebalance(layout);
    const Layout after = WithHomesExecuted(layout, plan);
    EXPECT_THAT(plan.refusals, IsEmpty());
    for (const Shard& shard : after.shards) {
      EXPECT_TRUE(shard.database == kSpreadDatabase || IsOnItsHomes(after, shard));
    }
    const Plan again = PlanRebalance(after);
    EXPECT_THAT(again.homes, IsEmpty());
    for (const Move& move : again.moves) EXPECT_EQ(move.database, kSpreadDatabase);
  }
}

TEST(Together, EveryPlanIsSafeAndStaysWithinCapacities) {
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = WithDatabases(TightLayout(seed));
    layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
    for (const Plan& plan : {PlanRebalance(layout), PlanHeal(layout), PlanDrain(layout, 0)}) {
      static_cast<void>(WithHomesExecuted(layout, plan));
      std::vector<std::uint64_t> held(layout.nodes.size());
      for (const Shard& shard : layout.shards) {
        for (const Replica& replica : shard.owners) held[replica.node] += replica.bytes.value_or(0);
      }
      for (const Move& move : plan.moves) {
        if (move.destination == kNoNode) continue;
        const Node& node = layout.nodes[move.destination];
        EXPECT_FALSE(node.is_full());
        held[move.destination] += move.bytes;
        EXPECT_LE(held[move.destination] * 100,
                  node.capacity.value_or(std::uint64_t{1} << 50U) * layout.capacity_percent);
      }
    }
  }
}

TEST(Together, RebalanceMovesWholeDatabasesOneAfterTheOther) {
  Layout layout = NodesIn("----");
  for (int i = 0; i < 4; ++i) AddDatabase(&layout, {0, 1}, {{0, 1}, {0, 1}, {0, 1}});
  layout.shards[0].is_over = false;
  const Plan plan = PlanRebalance(layout);
  ExpectAllOnHomes(WithHomesExecuted(layout, plan));
  ASSERT_THAT(plan.moves, SizeIs(12));
  for (const Usage& node : plan.after) EXPECT_EQ(node.bytes, 6000);
  std::set<DatabaseIndex> begun;
  for (std::size_t i = 0; i < plan.moves.size(); ++i) {
    const bool is_new = begun.insert(plan.moves[i].database).second;
    EXPECT_TRUE(is_new || plan.moves[i].database == plan.moves[i - 1].database);
  }
  const Plan repeated = PlanRebalance(layout, {.is_repeat = true});
  EXPECT_THAT(repeated.moves, IsEmpty());
  EXPECT_THAT(repeated.warnings.at(0), HasSubstr("uneven"));
}

TEST(Together, BalancingLeavesChosenPinnedBusyAndExcludedDatabases) {
  Layout layout = NodesIn("--");
  for (int i = 0; i < 4; ++i) AddDatabase(&layout, {0}, {{0}});
  layout.databases[0].is_chosen = true;
  layout.shards[1].owners[0].is_pinned = true;
  layout.shards[2].job = 7;
  layout.databases[3].is_excluded = layout.shards[3].is_excluded = true;
  const Plan plan = PlanRebalance(layout);
  EXPECT_THAT(plan.moves, IsEmpty());
  EXPECT_THAT(plan.refusals, IsEmpty());
}

TEST(Together, ALimitEndsBetweenDatabasesUnlessTheFirstExceedsIt) {
  Layout layout = NodesIn("--");
  for (int i = 0; i < 4; ++i) AddDatabase(&layout, {0}, {{0}, {0}, {0}});
  const Plan plan = PlanRebalance(layout, {.moves_max = 5});
  EXPECT_THAT(plan.moves, SizeIs(3));
  ExpectAllOnHomes(WithHomesExecuted(layout, plan));
  const Plan part = PlanRebalance(layout, {.moves_max = 2});
  EXPECT_THAT(part.moves, SizeIs(2));
  EXPECT_THAT(part.homes, SizeIs(1));
}

TEST(Together, RebalanceSeparatesZonesAndFollowsTheReplicationFactor) {
  Layout layout = NodesIn("aabc");
  AddDatabase(&layout, {0, 1}, {{0, 1}, {0, 1}});
  Layout after = WithHomesExecuted(layout, PlanRebalance(layout));
  EXPECT_THAT(after.databases[0].homes, ElementsAre(0, 2));
  for (const std::size_t factor : {3U, 1U}) {
    after.databases[0].factors = {factor};
    for (Shard& shard : after.shards) shard.replica_n = factor;
    after = WithHomesExecuted(after, PlanRebalance(after));
    EXPECT_THAT(after.databases[0].homes, ElementsAre(0, 2, 3));
    ExpectAllOnHomes(after);
  }
}

TEST(Together, DrainReplacesTheHomeByANodeWithRoomForTheWholeDatabase) {
  Layout layout = NodesIn("----");
  AddDatabase(&layout, {0, 1}, {{0, 1}, {0, 1}, {0, 1}, {0, 1}});
  layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
  layout.nodes[2].capacity = 4999;
  layout.nodes[3].capacity = 5000;
  const Layout after = WithHomesExecuted(layout, PlanDrain(layout, 0));
  EXPECT_THAT(after.databases[0].homes, ElementsAre(3, 1));
  ExpectAllOnHomes(after);

  layout.nodes[3].capacity = 4999;
  const Plan split = PlanDrain(layout, 0);
  EXPECT_THAT(split.moves, SizeIs(4));
  EXPECT_THAT(split.homes, IsEmpty());
  EXPECT_THAT(split.warnings.at(0), HasSubstr("room for all of database \"d0\""));
}

TEST(Together, HealPrefersTheSubstituteAndRebalanceKeepsAHomeThatIsDown) {
  Layout layout = NodesIn("----");
  AddDatabase(&layout, {0, 1}, {{0, 1}, {0, 1}, {1, 3}});
  layout.nodes[0].conditions.Set(fitness::Condition::kDown);
  const Plan waiting = PlanRebalance(layout);
  EXPECT_THAT(waiting.moves, IsEmpty());
  EXPECT_THAT(waiting.homes, IsEmpty());
  const Layout after = WithHomesExecuted(layout, PlanHeal(layout));
  EXPECT_THAT(after.databases[0].homes, ElementsAre(3, 1));
  ExpectAllOnHomes(after);
}

TEST(Together, RebalanceLeavesADatabaseWithARefusedShardWhereItIs) {
  Layout layout = NodesIn("---");
  AddDatabase(&layout, {1}, {{0}, {0}, {0}});
  layout.databases[0].is_chosen = true;
  EXPECT_EQ(PlanRebalance(layout).moves.size(), 3U);
  layout.shards[1].job = 7;
  const Plan plan = PlanRebalance(layout);
  EXPECT_EQ(plan.refusals.size(), 1U);
  EXPECT_TRUE(plan.moves.empty());
  EXPECT_EQ(plan.after[0].shards, 3U);
  EXPECT_EQ(plan.warnings.size(), 1U);
}

TEST(Together, HealGathersOnlyADatabaseWhoseReplicasItRestores) {
  Layout layout = NodesIn("---");
  AddDatabase(&layout, {0, 1}, {{0, 1}, {0, 2}});
  EXPECT_TRUE(PlanHeal(layout).moves.empty());
  layout.shards[0].owners.pop_back();
  ExpectAllOnHomes(WithHomesExecuted(layout, PlanHeal(layout)));
}

TEST(Together, HealGivesAllShardsTheSameNewHomeAfterARemoval) {
  Layout layout = NodesIn("aabb");
  AddDatabase(&layout, {1}, {{1}, {1}, {1}, {1}});
  layout.databases[0].factors = {2};
  for (Shard& shard : layout.shards) shard.replica_n = 2;
  const Layout after = WithHomesExecuted(layout, PlanHeal(layout));
  EXPECT_THAT(after.databases[0].homes, UnorderedElementsAre(1, 2));
  ExpectAllOnHomes(after);
}

}  // namespace
}  // namespace almanac::supervisor::placement
