// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Layouts for the planner's tests, and the execution of a plan.
//
// Layer: testing.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "supervisor/placement/planner.h"

namespace almanac::supervisor::placement {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

/// Returns a layout with one node for each letter. The letter is the node's zone, or '-' for none.
inline Layout NodesIn(std::string_view zones) {
  Layout layout;
  for (const char zone : zones) {
    const std::size_t at = layout.nodes.size();
    layout.nodes.push_back(
        {NodeId(at + 1), "n" + std::to_string(at), zone == '-' ? "" : std::string(1, zone)});
  }
  return layout;
}

inline Shard& AddShard(Layout* layout, const std::vector<NodeIndex>& owners,
                       std::uint64_t bytes = 1000) {
  Shard shard{ShardId(layout->shards.size() + 1), owners.size(), {}, true};
  for (const NodeIndex owner : owners) shard.owners.push_back({owner, bytes});
  return layout->shards.emplace_back(std::move(shard));
}

inline bool HasOwner(const Shard& shard, NodeIndex node) {
  return std::ranges::contains(shard.owners, node, &Replica::node);
}

inline std::size_t LiveReplicas(const Layout& layout, const Shard& shard) {
  return static_cast<std::size_t>(std::ranges::count_if(
      shard.owners, [&](const Replica& replica) { return layout.nodes[replica.node].is_up(); }));
}

/// Carries out the moves in order, and checks that each is possible and safe when its turn comes.
inline Layout Executed(Layout layout, const Plan& plan) {
  for (const Move& move : plan.moves) {
    Shard& shard = layout.shards[move.shard.value() - 1];
    const std::size_t before = LiveReplicas(layout, shard);
    EXPECT_EQ(shard.job, 0U);
    EXPECT_NE(move.reason, "");
    const bool has_copy = std::ranges::any_of(shard.owners, [&](const Replica& replica) {
      return layout.nodes[replica.node].is_up() && replica.bytes;
    });
    const auto copied = has_copy ? std::optional(move.bytes) : std::nullopt;
    // These actions merge into the other owners.
    if (move.action >= Action::kRepair) {
      for (Replica& replica : shard.owners) replica.bytes = copied;
    }
    if (move.action == Action::kRepair) continue;
    EXPECT_TRUE(HasOwner(shard, move.source));
    if (move.action != Action::kDrop) {
      EXPECT_TRUE(layout.nodes[move.source].is_up());
      EXPECT_TRUE(layout.nodes[move.destination].receives_shards());
      EXPECT_FALSE(HasOwner(shard, move.destination));
      shard.owners.push_back(
          {.node = move.destination, .bytes = copied, .is_hot = shard.owners[0].is_hot});
    }
    const NodeIndex leaving = move.action >= Action::kMove ? move.source : move.replaced;
    std::erase_if(shard.owners, [&](const Replica& replica) { return replica.node == leaving; });
    EXPECT_GE(LiveReplicas(layout, shard), std::min(before, shard.replica_n));
  }
  return layout;
}

inline std::size_t ZonesOf(const Layout& layout, const Shard& shard) {
  std::set<std::string> zones;
  for (const Replica& replica : shard.owners) {
    const Node& node = layout.nodes[replica.node];
    zones.insert(node.zone.empty() ? node.address : node.zone);
  }
  return zones.size();
}

inline bool IsRefused(const Plan& plan, const Shard& shard) {
  return std::ranges::contains(plan.refusals, shard.id, &Refusal::shard);
}

inline Layout RandomLayout(std::uint64_t seed) {
  SeededRandom random(seed);
  const std::string_view zones = seed % 2 == 0 ? "-" : "aabc-";
  std::string letters(2 + random.Below(7), '-');
  for (char& letter : letters) letter = zones[random.Below(zones.size())];
  Layout layout = NodesIn(letters);
  for (Node& node : layout.nodes) {
    node.conditions.Set(fitness::Condition::kDown, random.Chance(0.1));
    node.conditions.Set(fitness::Condition::kDraining, random.Chance(0.1));
  }
  for (std::uint64_t left = random.Below(40); left > 0; --left) {
    std::set<NodeIndex> owners;
    for (std::uint64_t n = 1 + random.Below(3); n > 0; --n) {
      owners.insert(random.Below(1 + random.Below(letters.size())));
    }
    Shard& shard = AddShard(&layout, {owners.begin(), owners.end()},
                            random.Below(std::uint64_t{1} << random.Below(30)));
    if (random.Chance(0.3)) shard.replica_n = 1 + random.Below(3);
    if (random.Chance(0.05)) shard.job = 7;
    if (random.Chance(0.05)) shard.owners.front().bytes.reset();
    shard.is_over = random.Chance(0.7);
    shard.policy = random.Below(1 + seed % 5);
    const bool is_hot = random.Chance(0.3);
    for (Replica& replica : shard.owners) replica.is_hot = is_hot;
  }
  return layout;
}

/// Gives most nodes a capacity near what they hold, marks some as full, and adds `_internal`.
inline Layout TightLayout(std::uint64_t seed) {
  SeededRandom random(seed);
  Layout layout = RandomLayout(seed);
  layout.capacity_percent = 50 + random.Below(51);
  for (NodeIndex at = 0; at < layout.nodes.size(); ++at) {
    AddShard(&layout, {at}, random.Below(1U << 26U)).is_expendable = true;
    Node& node = layout.nodes[at];
    if (random.Chance(0.8)) node.capacity = 1 + random.Below(1U << (26 + random.Below(6)));
    node.conditions.Set(fitness::Condition::kFull, random.Chance(0.1));
    if (random.Chance(0.2)) node.arriving_bytes = random.Below(1U << 26U);
  }
  return layout;
}

inline constexpr std::uint64_t kLayouts = 500;

}  // namespace almanac::supervisor::placement
