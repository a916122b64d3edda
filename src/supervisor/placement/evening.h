// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The moves of a rebalance that no rule requires: spreading each retention policy, and evening out
// bytes. Both change only the shards in `movable`, which is in ascending order, and return whether
// they changed any.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <vector>

#include "supervisor/placement/board.h"

namespace almanac::supervisor::placement {

/// Balancing starts when two nodes differ by more than kStartGap of the mean load, and continues
/// down to kStopGap. The margin keeps a little growth or compaction from causing new moves.
inline constexpr double kStartGap = 0.10;
inline constexpr double kStopGap = 0.025;
/// Shards and databases below this fraction of the mean size never move. They hold at most 1 % of
/// the bytes.
inline constexpr double kTinyShard = 0.01;

/// Gives each node its share of each policy's current replicas, and then of all its replicas. Sizes
/// decide which shards move, but not whether any does, except at a node's capacity.
bool SpreadPolicies(const std::vector<ShardIndex>& movable, Board* board);

/// Moves or exchanges replicas between full and empty nodes, until no move is worth its cost. The
/// policies stay spread. `is_under_way`: the plan moves shards anyway, so small differences count.
bool BalanceBytes(const std::vector<ShardIndex>& movable, bool is_under_way, Board* board);

/// The result of an attempt to move or exchange replicas between a node that has too much (the
/// *giver*) and one that has too little (the *taker*).
enum class Trade : std::uint8_t {
  kMade,
  kNone,
  /// The giver cannot trade with any node in the taker's zone.
  kNoneInZone,
};

/// The first of `nodes`, which is not empty, with the lowest value. It computes each value once.
template <typename ValueOf>
NodeIndex LowestNode(const std::vector<NodeIndex>& nodes, const ValueOf& value_of) {
  NodeIndex best = nodes.front();
  double lowest = std::numeric_limits<double>::infinity();
  for (const NodeIndex node : nodes) {
    const double value = value_of(node);
    if (value >= lowest) continue;
    best = node;
    lowest = value;
  }
  return best;
}

/// Calls trade(giver, taker) for each pair with surplus(giver) > vacancy(taker), the most uneven
/// first, until no trade is made. Returns whether any was. Trades must not be able to form a cycle.
template <typename Surplus, typename Vacancy, typename MakeTrade>
bool SweepPairs(const Board& board, const Surplus& surplus, const Vacancy& vacancy,
                const MakeTrade& trade) {
  std::vector<NodeIndex> givers = board.active();
  std::vector<NodeIndex> takers = givers;
  std::erase_if(takers,
                [&](NodeIndex node) { return !board.layout().nodes[node].receives_shards(); });
  std::vector<std::vector<NodeIndex>> untried(board.layout().nodes.size());  // Empty: all takers.
  bool has_traded = false;
  while (!givers.empty() && !takers.empty()) {
    const NodeIndex from = LowestNode(givers, [&](NodeIndex node) { return -surplus(node); });
    std::vector<NodeIndex>& open = untried[from];
    if (open.empty()) open = takers;
    const NodeIndex to = LowestNode(open, vacancy);
    if (to == from || surplus(from) <= vacancy(to)) {
      if (open.size() == takers.size()) break;  // The other givers have less.
      open.clear();
    } else if (const Trade made = trade(from, to); made == Trade::kMade) {
      has_traded = true;
    } else {
      std::erase_if(open, [&](NodeIndex node) {
        return node == to || (made == Trade::kNoneInZone && board.zone(node) == board.zone(to));
      });
    }
    if (open.empty()) std::erase(givers, from);
  }
  return has_traded;
}

}  // namespace almanac::supervisor::placement
