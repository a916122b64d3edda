// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Spreads each retention policy over the nodes, by the number of its replicas.
#include <cmath>
#include <optional>
#include <utility>

#include "supervisor/placement/evening.h"

namespace almanac::supervisor::placement {
namespace {

/// A move picks the best of this many shards, so that its cost does not grow with the policy.
constexpr int kCandidatesPerMove = 8;

/// Spreads one tier of one policy. kCurrent moves current shards; kAll moves only the older ones.
class Spreader {
 public:
  Spreader(const std::vector<ShardIndex>& shards, Tier tier, Board* board)
      : board_(*board),
        shards_(shards),
        tier_(tier),
        counts_(board->counts().Of(board->layout().shards[shards.front()].policy, tier)) {}

  bool Run() {
    if (!Sweep(kSpreadMargin)) return false;
    while (Sweep(1)) {
    }
    return true;
  }

 private:
  struct Pile {
    std::vector<ShardIndex> shards;
    std::size_t next = 0;  ///< Where the next search begins.
    double bytes = 0;
  };

  /// One pass over the pairs of nodes. It ends, because each move lowers the sum of count^2/share.
  bool Sweep(double margin) {
    const PolicyCounts& all = board_.counts();
    return SweepPairs(
        board_, [&](NodeIndex node) { return all.Surplus(counts_[node], node); },
        [&](NodeIndex node) { return all.Vacancy(counts_[node], node, margin); },
        [this](NodeIndex from, NodeIndex to) { return MoveOne(from, to); });
  }

  [[nodiscard]] double BytesOf(ShardIndex shard) const {
    return static_cast<double>(board_.mass(shard).most);
  }

  void Put(NodeIndex node, ShardIndex shard) {
    piles_[node].shards.push_back(shard);
    piles_[node].bytes += BytesOf(shard);
  }

  void FillPiles() {
    piles_.resize(board_.layout().nodes.size());
    for (const ShardIndex shard : shards_) {
      if (board_.layout().shards[shard].is_over != (tier_ == Tier::kAll)) continue;
      for (const NodeIndex owner : board_.owners(shard)) {
        if (!board_.IsPinned(owner, shard)) Put(owner, shard);
      }
    }
  }

  /// The shard size at which the moves that even out the two nodes' counts also even out bytes.
  [[nodiscard]] double IdealSize(NodeIndex from, NodeIndex to) const {
    const auto count = [this](NodeIndex node) {
      return static_cast<double>(piles_[node].shards.size()) / board_.share(node);
    };
    const double bytes =
        piles_[from].bytes / board_.share(from) - piles_[to].bytes / board_.share(to);
    return count(from) > count(to) ? bytes / (count(from) - count(to)) : 0;
  }

  /// Lower is better. 0 redirects a planned move, 1 is a new move, 2 a shard's second move.
  [[nodiscard]] int Cost(ShardIndex shard, NodeIndex from) const {
    if (board_.Original(from, shard) == nullptr) return 0;
    return board_.HasMoved(shard) ? 2 : 1;
  }

  Trade MoveOne(NodeIndex from, NodeIndex to) {
    if (piles_.empty()) FillPiles();
    Pile& pile = piles_[from];
    const double ideal = IdealSize(from, to);
    std::optional<std::size_t> best;
    std::pair<int, double> best_rank;
    Trade failure = Trade::kNoneInZone;
    int candidates = 0;
    for (std::size_t left = pile.shards.size(); left > 0 && candidates < kCandidatesPerMove;
         --left) {
      pile.next = (pile.next + 1) % pile.shards.size();
      const ShardIndex shard = pile.shards[pile.next];
      if (!board_.KeepsZones(shard, from, to)) continue;
      failure = Trade::kNone;
      if (!board_.Admits(to, shard)) continue;
      ++candidates;
      const std::pair rank(Cost(shard, from), std::abs(BytesOf(shard) - ideal));
      if (best && rank >= best_rank) continue;
      best = pile.next;
      best_rank = rank;
    }
    if (!best) return failure;
    const ShardIndex shard = std::exchange(pile.shards[*best], ShardIndex{pile.shards.back()});
    pile.shards.pop_back();
    pile.bytes -= BytesOf(shard);
    Put(to, shard);
    board_.Transfer(shard, from, to, Motive::kSpread);
    return Trade::kMade;
  }

  Board& board_;
  const std::vector<ShardIndex>& shards_;
  const Tier tier_;
  const int* counts_;
  std::vector<Pile> piles_;  ///< By node. Filled for the first move, which most policies lack.
};

}  // namespace

bool SpreadPolicies(const std::vector<ShardIndex>& movable, Board* board) {
  std::vector<std::vector<ShardIndex>> policies;
  for (const ShardIndex shard : movable) {
    const std::size_t policy = board->layout().shards[shard].policy;
    if (policies.size() <= policy) policies.resize(policy + 1);
    policies[policy].push_back(shard);
  }
  bool has_moved = false;
  for (const std::vector<ShardIndex>& shards : policies) {
    if (shards.empty()) continue;
    for (const Tier tier : {Tier::kCurrent, Tier::kAll}) {
      has_moved = Spreader(shards, tier, board).Run() || has_moved;
    }
  }
  return has_moved;
}

}  // namespace almanac::supervisor::placement
