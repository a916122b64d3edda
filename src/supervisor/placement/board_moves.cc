// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The plan that leads from the layout to the board, with the reason for each move.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text/quantities.h"
#include "supervisor/placement/board.h"

namespace almanac::supervisor::placement {
namespace {

std::string BytesText(const Usage& usage) {
  return FormatBytes(static_cast<std::uint64_t>(std::max<std::int64_t>(usage.bytes, 0)));
}

}  // namespace

void Board::WriteTo(Plan* plan) const {
  for (const bool is_over : {true, false}) {
    for (ShardIndex shard = 0; shard < owners_.size(); ++shard) {
      if (layout_.shards[shard].is_over == is_over) AppendMoves(shard, &plan->moves);
    }
  }
  std::ranges::stable_sort(plan->moves, {}, &Move::action);
  plan->before = initial_usage_;
  plan->after = usage_;
}

void Board::AppendMoves(ShardIndex shard, std::vector<Move>* moves) const {
  const std::vector<Replica>& replicas = layout_.shards[shard].owners;
  std::vector<NodeIndex> left;
  for (const Replica& replica : replicas) {
    if (!Owns(replica.node, shard)) left.push_back(replica.node);
  }
  const auto append = [&](Action action, NodeIndex source, NodeIndex to, NodeIndex replaced) {
    Move move{action, layout_.shards[shard].id, source, to, replaced};
    move.bytes = static_cast<std::uint64_t>(sizes_[shard]);
    move.reason = Explain(shard, move);
    move.is_source_unlisted = Lacks(source, shard);
    move.database = layout_.shards[shard].database;
    moves->push_back(std::move(move));
  };
  for (const NodeIndex to : owners_[shard]) {
    if (std::ranges::contains(replicas, to, &Replica::node)) continue;
    if (left.empty()) {
      append(Action::kCopy, BestSource(shard), to, kNoNode);
      continue;
    }
    // Prefer a move within one zone, so that the zones stay spread while the job is under way.
    const auto paired = std::ranges::min_element(left, {}, [&](NodeIndex from) {
      return std::pair(layout_.nodes[from].is_up(), zones_[from] != zones_[to]);
    });
    if (layout_.nodes[*paired].is_up()) {
      append(Action::kMove, *paired, to, kNoNode);
    } else {
      append(Action::kReplace, BestSource(shard), to, *paired);
    }
    left.erase(paired);
  }
  for (const NodeIndex from : left) append(Action::kDrop, from, kNoNode, kNoNode);
}

NodeIndex Board::BestSource(ShardIndex shard) const {
  const auto rank = [this](const Replica& replica) {
    return std::tuple(layout_.IsFit(replica, fitness::Purpose::kSource),
                      layout_.nodes[replica.node].is_up(), replica.bytes);
  };
  return std::ranges::max_element(layout_.shards[shard].owners, {}, rank)->node;
}

std::string Board::Explain(ShardIndex shard, const Move& move) const {
  std::string reason = ExplainDeparture(shard, move);
  if (move.destination != kNoNode && CountInZone(shard, move.destination) > 1) {
    reason += "; zone " + layout_.nodes[move.destination].zone +
              " holds several replicas, because no other zone can take one";
  }
  if (layout_.nodes[move.source].is_up() && Lacks(move.source, shard)) {
    reason += "; " + layout_.nodes[move.source].address +
              " does not list the shard, which was never written or failed to open";
  }
  return reason;
}

std::string Board::ExplainDeparture(ShardIndex shard, const Move& move) const {
  const Shard& planned = layout_.shards[shard];
  const Node& source = layout_.nodes[move.source];
  if (move.action == Action::kReplace) return layout_.nodes[move.replaced].address + " is down";
  if (move.action != Action::kCopy && !source.keeps_shards()) {
    return source.address + (source.is_up() ? " is draining" : " is down");
  }
  if (move.action != Action::kMove) {
    return "it has " + FormatCount(planned.owners.size(), "replica") +
           (planned.raised_by > 0 ? ", and the minimum is " : ", and its policy wants ") +
           std::to_string(planned.replica_n);
  }
  const auto neighbors = std::ranges::count_if(planned.owners, [&](const Replica& replica) {
    return zones_[replica.node] == zones_[move.source];
  });
  if (static_cast<std::size_t>(neighbors) > CountInZone(shard, move.destination)) {
    return std::to_string(neighbors) + " replicas share zone " + source.zone;
  }
  return ExplainMotive(shard, move);
}

std::string Board::ExplainMotive(ShardIndex shard, const Move& move) const {
  if (motives_[shard] == Motive::kSpread) {
    return layout_.shards[shard].is_over ? "spreads each retention policy over the nodes"
                                         : "spreads current writes over the nodes";
  }
  if (motives_[shard] == Motive::kGather) return "gathers its database on its home nodes";
  if (motives_[shard] == Motive::kDatabase) return "evens out bytes by moving its whole database";
  if (motives_[shard] == Motive::kExchange) {
    return "trades places with a larger shard of its retention policy";
  }
  if (initial_usage_[move.source].bytes <= initial_usage_[move.destination].bytes) {
    return "evens out the shares of bytes that the other moves leave";
  }
  return "evens out bytes: the source holds " + BytesText(initial_usage_[move.source]) +
         ", the destination " + BytesText(initial_usage_[move.destination]);
}

}  // namespace almanac::supervisor::placement
