// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/self_heal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace almanac::supervisor::placement {
namespace {

using std::chrono::minutes;

constexpr Instant kDecidedAt{std::chrono::hours(10)};
constexpr minutes kHealAfter{30};

/// `count` nodes, of which the first have been down for those minutes.
std::vector<WatchedNode> Watched(std::size_t count, const std::vector<int>& down_minutes) {
  std::vector<WatchedNode> nodes;
  for (std::size_t i = 0; i < count; ++i) {
    nodes.push_back({NodeId(i + 1), "n" + std::to_string(i + 1)});
    if (i < down_minutes.size()) nodes.back().down_since = kDecidedAt - minutes(down_minutes[i]);
  }
  return nodes;
}

SelfHealDecision Decide(std::size_t count, const std::vector<int>& down_minutes) {
  return DecideSelfHeal(Watched(count, down_minutes), kHealAfter, std::nullopt, kDecidedAt);
}

TEST(SelfHeal, IsOffByDefault) {
  const auto decision = DecideSelfHeal(Watched(3, {500}), {}, std::nullopt, kDecidedAt);
  EXPECT_TRUE(decision.heal.empty());
  EXPECT_EQ(decision.status, "off");
}

TEST(SelfHeal, WaitsUntilANodeHasBeenDownLongEnough) {
  EXPECT_TRUE(Decide(3, {}).heal.empty());
  EXPECT_TRUE(Decide(3, {29}).heal.empty());
  EXPECT_EQ(Decide(3, {29}).status, "heals after 30m0s down: n1");
  EXPECT_EQ(Decide(3, {30}).heal, std::vector{NodeId(1)});
  EXPECT_EQ(Decide(8, {1, 40}).heal, std::vector{NodeId(2)});
}

TEST(SelfHeal, DoesNothingWhileManyNodesAreDown) {
  for (const auto& decision : {Decide(3, {60, 60}), Decide(7, {60, 0}), Decide(9, {60, 60, 60})}) {
    EXPECT_TRUE(decision.heal.empty());
    EXPECT_TRUE(decision.is_outage);
    EXPECT_THAT(decision.status, ::testing::HasSubstr("data nodes are down"));
  }
}

TEST(SelfHeal, WaitsAgainAfterAnOutage) {
  const auto nodes = Watched(3, {600});
  EXPECT_TRUE(DecideSelfHeal(nodes, kHealAfter, kDecidedAt - minutes(1), kDecidedAt).heal.empty());
  EXPECT_EQ(DecideSelfHeal(nodes, kHealAfter, kDecidedAt - kHealAfter, kDecidedAt).heal.size(), 1U);
}

}  // namespace
}  // namespace almanac::supervisor::placement
