// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/readiness.h"

#include <gtest/gtest.h>

namespace almanac::supervisor::fitness {
namespace {

constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr NodeId kThird{3};

TEST(Readiness, NamesWhyANodeIsOut) {
  using enum Condition;
  const std::vector<std::pair<Conditions, std::string_view>> cases = {
      {{}, "ok"},
      {{kUnlisted, kQueuesUnknown, kOverdue, kFull}, "ok"},
      {{kDraining}, "draining"},
      {{kStarting, kDraining}, "starting"},
      {{kRefilling}, "incomplete"},
      {{kCatchingUp}, "catching-up"},
      {{kMaintenance}, "maintenance"},
      {{kWritesFailing}, "writes-failing"},
      {{kHung}, "hung"},
      {{kDown, kMaintenance}, "down"},
      {{kDetached}, "unknown"}};
  for (const auto& [conditions, reason] : cases) {
    const Readiness readiness = DecideReadiness({{kFirst}, {kSecond, conditions}}, kSecond);
    EXPECT_EQ(Name(readiness), reason);
    EXPECT_EQ(readiness.gets_clients(), reason == "ok");
    EXPECT_EQ(Name(ParseReadiness(reason)), reason);
  }
  EXPECT_EQ(Name(DecideReadiness({{kFirst}, {kThird}}, kSecond)), "unknown");
  EXPECT_EQ(Name(ParseReadiness("of a later release")), "undecided");
}

TEST(Readiness, FailingWritesOnSeveralNodesAndAtLeastHalfTakeNoneOut) {
  const Conditions failing = {Condition::kWritesFailing};
  std::vector<ReadinessFacts> nodes{{kFirst, failing}, {kSecond, failing}, {kThird}, {NodeId(4)}};
  EXPECT_EQ(Name(DecideReadiness(nodes, kFirst)), "ok");
  nodes.push_back({NodeId(5)});
  EXPECT_EQ(Name(DecideReadiness(nodes, kFirst)), "writes-failing");
}

TEST(Readiness, KeepsTheBestRunningNodeIn) {
  const std::vector<ReadinessFacts> nodes{{kFirst, {Condition::kRefilling}, 2},
                                          {kSecond, {Condition::kRefilling}, 1},
                                          {kThird, {Condition::kDown}}};
  EXPECT_EQ(Name(DecideReadiness(nodes, kFirst)), "incomplete");
  EXPECT_EQ(Name(DecideReadiness(nodes, kSecond)), "last");
  EXPECT_EQ(Name(DecideReadiness({nodes[2]}, kThird)), "last");
  EXPECT_EQ(Name(DecideReadiness({}, kFirst)), "last");
}

std::string ReasonsOf(const std::vector<ReadinessFacts>& nodes) {
  std::string reasons;
  for (const ReadinessFacts& node : nodes)
    reasons.append(Name(DecideReadiness(nodes, node.node))).append(" ");
  return reasons;
}

TEST(DamagedNode, LosesItsClientsOnlyToAReadyOwnerAndIfHalfOfTheNodesRemain) {
  const auto damaged = [](std::uint64_t node, std::uint64_t substitute) {
    return ReadinessFacts{NodeId(node), {Condition::kDamaged}, 0, {NodeId(substitute)}};
  };
  EXPECT_EQ(ReasonsOf({damaged(1, 2), {NodeId(2)}}), "incomplete ok ");
  EXPECT_EQ(ReasonsOf({damaged(1, 2), damaged(2, 1), {NodeId(3)}, {NodeId(4)}}),
            "incomplete ok ok ok ");
  EXPECT_EQ(ReasonsOf({damaged(1, 3), damaged(2, 3), {NodeId(3)}}), "incomplete ok ok ");
  EXPECT_EQ(
      ReasonsOf({damaged(1, 2), {NodeId(2), {Condition::kDraining}}, {NodeId(3)}, {NodeId(4)}}),
      "ok draining ok ok ");
  EXPECT_TRUE(IsFit({Condition::kDamaged}, Purpose::kService));
}

TEST(LaggingNode, OnlyTheOldestLosesItsClientsAndOnlyToAReadyOwner) {
  const auto lagging = [](std::uint64_t node, std::uint64_t since, std::uint64_t donor) {
    return ReadinessFacts{NodeId(node), {Condition::kLagging}, 0,
                          {},           LogIndex(since),       {NodeId(donor)}};
  };
  EXPECT_EQ(ReasonsOf({lagging(1, 9, 3), lagging(2, 8, 3), {NodeId(3)}}), "ok catching-up ok ");
  EXPECT_EQ(ReasonsOf({lagging(1, 8, 2), lagging(2, 8, 1)}), "catching-up ok ");
  EXPECT_EQ(ReasonsOf({lagging(1, 8, 2), {NodeId(2), {Condition::kDraining}}, {NodeId(3)}}),
            "ok draining ok ");
  EXPECT_EQ(ReasonsOf({lagging(1, 8, 2), {NodeId(2), {Condition::kDamaged}, 0, {NodeId(1)}}}),
            "ok incomplete ");
}

TEST(WrongClock, CostsTheClientsOnlyIfAnotherNodeCanTakeThem) {
  const ReadinessFacts wrong{NodeId(1), {Condition::kWrongClock}};
  EXPECT_EQ(ReasonsOf({wrong, {NodeId(2)}}), "writes-failing ok ");
  EXPECT_EQ(ReasonsOf({wrong, {NodeId(2), {Condition::kWrongClock}}}), "ok ok ");
  EXPECT_EQ(ReasonsOf({wrong, {NodeId(2), {Condition::kCatchingUp}}}), "ok catching-up ");
  EXPECT_EQ(ReasonsOf({wrong, {NodeId(2), {Condition::kDamaged}, 0, {NodeId(1)}}}),
            "writes-failing ok ");
}

}  // namespace
}  // namespace almanac::supervisor::fitness
