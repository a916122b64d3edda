// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's working copy of a layout. Planning changes owners freely; the plan is the
// difference at the end, so no replica moves twice.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "supervisor/placement/layout.h"
#include "supervisor/placement/policy_counts.h"
#include "supervisor/placement/room.h"

namespace almanac::supervisor::placement {

/// A position in Layout::shards.
using ShardIndex = std::size_t;

/// Bounds on the size that a shard will have once it is flushed and compacted. Balancing uses them
/// because a listed size includes the write-ahead log, which a flush shrinks many times over.
struct Mass {
  std::int64_t most = 0;
  std::int64_t least = 0;
};

/// Why a replica moves although no rule requires it.
enum class Motive : std::uint8_t { kNone, kSpread, kBytes, kExchange, kGather, kDatabase };

/// Thread-compatible. The layout outlives it.
class Board {
 public:
  explicit Board(const Layout& layout);

  [[nodiscard]] const Layout& layout() const { return layout_; }
  /// The nodes that are up and not draining.
  [[nodiscard]] const std::vector<NodeIndex>& active() const { return counts_.active(); }
  [[nodiscard]] const std::vector<NodeIndex>& owners(ShardIndex shard) const {
    return owners_[shard];
  }
  /// The size of the shard's largest replica, which is the space that a new copy may need.
  [[nodiscard]] std::int64_t size(ShardIndex shard) const { return sizes_[shard]; }
  /// Zero for `_internal`.
  [[nodiscard]] const Mass& mass(ShardIndex shard) const { return masses_[shard]; }
  [[nodiscard]] const Mass& mass_on(NodeIndex node) const { return node_masses_[node]; }
  /// The node's capacity relative to the mean of the declared ones; 1 if it has none.
  [[nodiscard]] double share(NodeIndex node) const { return counts_.share(node); }
  /// The upper bound of the node's bytes, divided by share(), so that nodes of different capacities
  /// can be compared.
  [[nodiscard]] double load(NodeIndex node) const {
    return static_cast<double>(node_masses_[node].most) / share(node);
  }
  [[nodiscard]] const PolicyCounts& counts() const { return counts_; }
  [[nodiscard]] Room& room() { return room_; }
  [[nodiscard]] const Room& room() const { return room_; }
  /// The index of the node's zone. It is less than the number of nodes.
  [[nodiscard]] std::size_t zone(NodeIndex node) const { return zones_[node]; }

  [[nodiscard]] bool Owns(NodeIndex node, ShardIndex shard) const;
  /// The replica that `node` has in the layout, or null.
  [[nodiscard]] const Replica* Original(NodeIndex node, ShardIndex shard) const;
  /// Whether `node` is an owner in the layout, but does not list the shard.
  [[nodiscard]] bool Lacks(NodeIndex node, ShardIndex shard) const;
  [[nodiscard]] bool IsPinned(NodeIndex node, ShardIndex shard) const;
  [[nodiscard]] bool HasMoved(ShardIndex shard) const { return motives_[shard] != Motive::kNone; }
  /// The owners that are up and in the zone of `node`.
  [[nodiscard]] std::size_t CountInZone(ShardIndex shard, NodeIndex node) const;
  /// Whether that move leaves the replicas at least as well spread over the zones.
  [[nodiscard]] bool KeepsZones(ShardIndex shard, NodeIndex from, NodeIndex to) const;
  /// Whether `node` can become an owner. If it cannot, that is recorded for the plan's warnings.
  [[nodiscard]] bool Admits(NodeIndex node, ShardIndex shard);
  /// The best node for one more replica, once `leaving` has left. kNoNode: no node can take it.
  [[nodiscard]] NodeIndex BestDestination(ShardIndex shard, NodeIndex leaving = kNoNode);

  void Add(ShardIndex shard, NodeIndex node);
  void Remove(ShardIndex shard, NodeIndex node);
  void Transfer(ShardIndex shard, NodeIndex from, NodeIndex to, Motive motive);
  void SetMotive(ShardIndex shard, Motive motive) { motives_[shard] = motive; }

  /// Appends the moves that lead from the layout to this board, and sets the usage.
  void WriteTo(Plan* plan) const;

 private:
  /// `sign` is 1 for a replica that `node` gains, and -1 for one that it loses.
  void Count(ShardIndex shard, NodeIndex node, int sign);
  [[nodiscard]] bool HasRoom(NodeIndex node, ShardIndex shard) const;

  // board_moves.cc
  void AppendMoves(ShardIndex shard, std::vector<Move>* moves) const;
  [[nodiscard]] NodeIndex BestSource(ShardIndex shard) const;
  [[nodiscard]] std::string Explain(ShardIndex shard, const Move& move) const;
  [[nodiscard]] std::string ExplainDeparture(ShardIndex shard, const Move& move) const;
  [[nodiscard]] std::string ExplainMotive(ShardIndex shard, const Move& move) const;

  const Layout& layout_;
  std::vector<std::vector<NodeIndex>> owners_;
  std::vector<std::int64_t> sizes_;
  std::vector<Mass> masses_;
  std::vector<Motive> motives_;  ///< Of each shard's last transfer.
  std::vector<std::size_t> zones_;
  std::vector<Mass> node_masses_;
  std::vector<Usage> usage_;
  std::vector<Usage> initial_usage_;
  PolicyCounts counts_;
  Room room_;
};

}  // namespace almanac::supervisor::placement
