// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Evens out the bytes per share: the fullest node gives the emptiest one a shard, or exchanges one
// for a smaller shard of the same policy.
#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>
#include <tuple>

#include "supervisor/placement/evening.h"

namespace almanac::supervisor::placement {
namespace {

/// A move may take a node past the mean by this fraction of it, which saves many small moves.
constexpr double kOvershoot = 0.01;
/// An exchange costs two moves, so the shards must differ by this fraction of the larger one.
constexpr double kExchangeGainMin = 0.25;
/// Bounds the search for an exchange: the large shards tried, and the partners tried for each.
constexpr int kExchangeTriesMax = 16;

enum class Ages : std::uint8_t { kOver, kAll };

class Balancer {
 public:
  Balancer(const std::vector<ShardIndex>& movable, Board* board)
      : board_(*board), movable_(movable) {
    double shares = 0;
    for (const NodeIndex node : board_.active()) {
      mean_ += static_cast<double>(board_.mass_on(node).most);
      least_mean_ += static_cast<double>(board_.mass_on(node).least);
      shares += board_.share(node);
    }
    if (shares == 0) return;
    mean_ = std::max(mean_ / shares, 0.0);
    least_mean_ = std::max(least_mean_ / shares, 0.0);
  }

  bool Run(Ages ages, double start_gap) {
    if (!Sweep(ages, start_gap)) return false;
    while (Sweep(ages, kStopGap)) {
    }
    return true;
  }

 private:
  struct Item {
    double bytes = 0;
    ShardIndex shard = 0;
    std::size_t pool = 0;  ///< Exchanges within a pool change no count. Odd for current shards.
  };
  static std::tuple<double, ShardIndex> BySize(const Item& item) {
    return {item.bytes, item.shard};
  }
  static std::tuple<std::size_t, double, ShardIndex> ByPool(const Item& item) {
    return {item.pool, item.bytes, item.shard};
  }
  /// A node's movable replicas, in both orders.
  struct Holding {
    std::vector<Item> by_size;
    std::vector<Item> by_pool;
  };
  struct Pair {
    NodeIndex from;
    NodeIndex to;
    double ideal;  ///< The bytes to shift.
    double most;   ///< Beyond this, a move narrows the gap by less than half.
    bool takes_current = false;
  };

  /// One pass over the pairs of nodes. It ends, because each trade lowers the sum of bytes^2/share.
  bool Sweep(Ages ages, double gap) {
    return SweepPairs(
        board_, [&](NodeIndex node) { return board_.load(node); },
        [&](NodeIndex node) { return board_.load(node) + mean_ * gap; },
        [&](NodeIndex from, NodeIndex to) { return TradeOnce(from, to, ages); });
  }

  void FillHoldings() {
    held_.resize(board_.layout().nodes.size());
    std::vector<Item> items;
    items.reserve(movable_.size());
    double total = 0;
    for (const ShardIndex at : movable_) {
      const Shard& shard = board_.layout().shards[at];
      items.push_back({static_cast<double>(board_.mass(at).most), at,
                       2 * shard.policy + (shard.is_over ? 0U : 1U)});
      total += items.back().bytes;
    }
    tiny_ = items.empty() ? 0 : total / static_cast<double>(items.size()) * kTinyShard;
    for (const Item& item : items) {
      for (const NodeIndex owner : board_.owners(item.shard)) {
        if (!board_.IsPinned(owner, item.shard)) held_[owner].by_size.push_back(item);
      }
    }
    for (Holding& holding : held_) {
      std::ranges::sort(holding.by_size, {}, [](const Item& item) { return BySize(item); });
      holding.by_pool = holding.by_size;
      std::ranges::stable_sort(holding.by_pool, {}, &Item::pool);
    }
  }

  /// The bytes whose move would level two nodes that differ by `gap` per share.
  [[nodiscard]] double Levelling(double gap, NodeIndex from, NodeIndex to) const {
    return gap / (1 / board_.share(from) + 1 / board_.share(to));
  }

  [[nodiscard]] double LeastGap(NodeIndex from, NodeIndex to) const {
    return static_cast<double>(board_.mass_on(from).least) / board_.share(from) -
           static_cast<double>(board_.mass_on(to).least) / board_.share(to);
  }

  /// Whether shifting `least` bytes still helps once the write-ahead logs have been flushed.
  [[nodiscard]] bool HelpsAfterFlush(const Pair& pair, std::int64_t least) const {
    return least > 0 && static_cast<double>(least) <
                            2 * Levelling(LeastGap(pair.from, pair.to), pair.from, pair.to);
  }

  Trade TradeOnce(NodeIndex from, NodeIndex to, Ages ages) {
    if (LeastGap(from, to) <= least_mean_ * kStopGap) return Trade::kNone;
    if (held_.empty()) FillHoldings();
    if (std::ranges::none_of(held_[from].by_size, [&](const Item& item) {
          return board_.KeepsZones(item.shard, from, to);
        })) {
      return Trade::kNoneInZone;
    }
    const double level = Levelling(board_.load(from) - board_.load(to), from, to);
    const double room = std::min((board_.load(from) - mean_) * board_.share(from),
                                 (mean_ - board_.load(to)) * board_.share(to));
    Pair pair{from, to, room > 0 ? std::min(level, room + mean_ * kOvershoot) : level, level * 1.5};
    if (MoveOne(pair) || ExchangeOne(pair)) return Trade::kMade;
    pair.takes_current = true;
    return ages == Ages::kAll && (MoveOne(pair) || ExchangeOne(pair)) ? Trade::kMade : Trade::kNone;
  }

  [[nodiscard]] bool IsCandidate(const Pair& pair, const Item& item) const {
    return (item.pool % 2 == 1) == pair.takes_current && item.bytes > tiny_;
  }

  [[nodiscard]] bool CanGo(const Item& item, NodeIndex from, NodeIndex to) {
    return board_.KeepsZones(item.shard, from, to) && board_.Admits(to, item.shard);
  }

  /// Moves the largest shard that takes neither node past the mean, or else the smallest one that
  /// still narrows their gap by half.
  bool MoveOne(const Pair& pair) {
    const std::vector<Item>& items = held_[pair.from].by_size;
    std::optional<std::size_t> uneven_pool;
    const auto fits = [&](const Item& item) {
      if (!IsCandidate(pair, item) || item.pool == uneven_pool) return false;
      if (!board_.counts().KeepsEven(board_.layout().shards[item.shard], pair.from, pair.to)) {
        uneven_pool = item.pool;
        return false;
      }
      return HelpsAfterFlush(pair, board_.mass(item.shard).least) &&
             CanGo(item, pair.from, pair.to);
    };
    const auto split = std::ranges::upper_bound(items, pair.ideal, {}, &Item::bytes);
    const auto end = std::ranges::upper_bound(items, pair.most, {}, &Item::bytes);
    const auto below = std::find_if(std::make_reverse_iterator(split), items.rend(), fits);
    const auto found =
        below != items.rend() ? std::prev(below.base()) : std::find_if(split, end, fits);
    if (found == end) return false;
    Transfer(*found, pair.from, pair.to, Motive::kBytes);
    return true;
  }

  /// Makes the exchange that comes closest to the ideal.
  bool ExchangeOne(const Pair& pair) {
    const std::vector<Item>& items = held_[pair.from].by_size;
    auto at = std::ranges::upper_bound(items, pair.most / kExchangeGainMin, {}, &Item::bytes);
    const Item* best_large = nullptr;
    const Item* best_small = nullptr;
    const auto error = [&](const Item& large, const Item& small) {
      return std::abs(large.bytes - small.bytes - pair.ideal);
    };
    for (int tries = 0; at != items.begin() && tries < kExchangeTriesMax;) {
      const Item& large = *--at;
      if (!IsCandidate(pair, large) || !CanGo(large, pair.from, pair.to)) continue;
      ++tries;
      const Item* small = FindPartner(pair, large);
      if (small == nullptr) continue;
      if (best_small == nullptr || error(large, *small) < error(*best_large, *best_small)) {
        best_large = &large;
        best_small = small;
      }
    }
    if (best_small == nullptr) return false;
    const Item returned = *best_small;
    Transfer(*best_large, pair.from, pair.to, Motive::kBytes);
    Transfer(returned, pair.to, pair.from, Motive::kExchange);
    return true;
  }

  /// The shard on `pair.to` whose exchange for `large` comes closest to the ideal, or null.
  [[nodiscard]] const Item* FindPartner(const Pair& pair, const Item& large) {
    const std::vector<Item>& items = held_[pair.to].by_pool;
    const auto is_in_range = [&](const Item& small) {
      const double gain = large.bytes - small.bytes;
      return small.pool == large.pool && gain >= large.bytes * kExchangeGainMin &&
             gain <= pair.most;
    };
    const double wanted = large.bytes - std::max(pair.ideal, large.bytes * kExchangeGainMin);
    auto above = std::ranges::upper_bound(items, ByPool({wanted, kNoNode, large.pool}), {},
                                          [](const Item& item) { return ByPool(item); });
    auto below = above;
    for (int tries = 0; tries < kExchangeTriesMax; ++tries) {
      const bool has_above = above != items.end() && is_in_range(*above);
      const bool has_below = below != items.begin() && is_in_range(*std::prev(below));
      if (!has_above && !has_below) break;
      const bool goes_up =
          has_above && (!has_below || above->bytes - wanted < wanted - std::prev(below)->bytes);
      const Item& small = goes_up ? *above++ : *--below;
      if (HelpsAfterFlush(pair, board_.mass(large.shard).least - board_.mass(small.shard).least) &&
          CanGo(small, pair.to, pair.from)) {
        return &small;
      }
    }
    return nullptr;
  }

  void Transfer(Item item, NodeIndex from, NodeIndex to, Motive motive) {
    const auto shift = [&](std::vector<Item>& source, std::vector<Item>& target, auto key) {
      source.erase(std::ranges::lower_bound(source, key(item), {}, key));
      target.insert(std::ranges::lower_bound(target, key(item), {}, key), item);
    };
    shift(held_[from].by_size, held_[to].by_size, BySize);
    shift(held_[from].by_pool, held_[to].by_pool, ByPool);
    board_.Transfer(item.shard, from, to, motive);
  }

  Board& board_;
  const std::vector<ShardIndex>& movable_;
  std::vector<Holding> held_;  ///< By node. Filled for the first trade.
  double mean_ = 0;            ///< Bytes per share.
  double least_mean_ = 0;
  double tiny_ = 0;
};

}  // namespace

bool BalanceBytes(const std::vector<ShardIndex>& movable, bool is_under_way, Board* board) {
  Balancer balancer(movable, board);
  const bool has_moved = balancer.Run(Ages::kOver, is_under_way ? kStopGap : kStartGap);
  // A current shard moves only for a wide gap: during a move, queries can miss its newest points.
  return balancer.Run(Ages::kAll, kStartGap) || has_moved;
}

}  // namespace almanac::supervisor::placement
