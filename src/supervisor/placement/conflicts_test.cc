// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// No plan drops a conflicting copy of a running node.
#include "testing/kits/planner_test_kit.h"

namespace almanac::supervisor::placement {
namespace {

void MarkConflict(Shard* shard) {
  for (Replica& replica : shard->owners) replica.conditions.Set(fitness::Condition::kConflicting);
}

/// Returns how many shards the plan refuses for a conflict.
std::size_t ExpectNoConflictingDrop(const Layout& layout, const Plan& plan) {
  for (const Move& move : plan.moves) {
    EXPECT_FALSE(move.action == Action::kDrop && layout.nodes[move.source].is_up() &&
                 move.shard.value() % 2 == 0)
        << "shard " << move.shard.value();
  }
  static_cast<void>(Executed(layout, plan));
  return static_cast<std::size_t>(std::ranges::count_if(plan.refusals, [](const Refusal& refusal) {
    return refusal.reason.contains("conflicting");
  }));
}

TEST(EveryPlan, KeepsTheConflictingCopiesOfRunningNodes) {
  std::size_t refused = 0;
  for (std::uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    Layout layout = TightLayout(seed);
    for (Shard& shard : layout.shards) {
      shard.replica_n = std::max<std::size_t>(shard.replica_n, 2) - 1;
      if (shard.id.value() % 2 == 0) MarkConflict(&shard);
    }
    refused += ExpectNoConflictingDrop(layout, PlanRebalance(layout));
    refused += ExpectNoConflictingDrop(layout, PlanHeal(layout));
    layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
    refused += ExpectNoConflictingDrop(layout, PlanDrain(layout, 0));
  }
  EXPECT_GT(refused, 0U);
}

TEST(ConflictingCopy, MovesAndIsDroppedIfItsNodeIsDown) {
  Layout layout = NodesIn("---");
  MarkConflict(&AddShard(&layout, {0, 1}));
  layout.nodes[0].conditions.Set(fitness::Condition::kDraining);
  EXPECT_EQ(PlanDrain(layout, 0).moves.at(0).action, Action::kMove);
  layout.shards[0].replica_n = 1;
  EXPECT_THAT(PlanDrain(layout, 0).refusals.at(0).reason, HasSubstr("entropy repair 1"));
  EXPECT_FALSE(PlanDrain(layout, 0).lacks_nodes);
  layout.nodes[0].conditions.Set(fitness::Condition::kDown);
  EXPECT_EQ(PlanDrain(layout, 0).moves.at(0).action, Action::kDrop);
}

TEST(ConflictingCopy, IsNotDroppedBesideAMoveOfTheOtherOne) {
  Layout layout = NodesIn("---");
  Shard& shard = AddShard(&layout, {0, 1});
  MarkConflict(&shard);
  shard.replica_n = 1;
  for (const NodeIndex node : {0U, 1U}) {
    layout.nodes[node].conditions.Set(fitness::Condition::kDraining);
  }
  const Plan plan = PlanRebalance(layout);
  EXPECT_THAT(plan.moves, IsEmpty());
  EXPECT_THAT(plan.refusals, SizeIs(1));
}

}  // namespace
}  // namespace almanac::supervisor::placement
