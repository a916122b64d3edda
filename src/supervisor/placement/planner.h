// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner: which replicas to move, add or drop, and why.
//
// Layer: supervisor/placement. Pure and deterministic. A pass over all shards: for worker threads.
//
// Replicas go only to nodes that are fit as a destination, and have room (room.h): to the zone with
// the fewest replicas of the shard, and within that to the node with the fewest replicas of its
// policy, and then the fewest bytes. A shard on which a job works is never changed.
//
// The replicas of a database that is kept together go to its homes (homes.h). The rules above apply
// to such a shard only if no home can take it.
#pragma once

#include <cstddef>
#include <limits>
#include <span>

#include "supervisor/placement/layout.h"

namespace almanac::supervisor::placement {

struct RebalanceOptions {
  /// The limit divides a database that is kept together only if the first one alone exceeds it.
  std::size_t moves_max = std::numeric_limits<std::size_t>::max();
  /// Set if the same rebalance has just completed. Uneven bytes then cause a warning instead of
  /// moves, because the sizes may not have settled yet.
  bool is_repeat = false;
};

/// Empties draining nodes, brings each shard to its replication factor, spreads replicas over the
/// zones and each policy over the nodes, and evens out the bytes. A database that is kept together
/// is gathered on its homes, and moves only as a whole. Unless a node was short of room,
/// planning again gives no moves; with `is_repeat`, that holds even if the sizes have changed.
[[nodiscard]] Plan PlanRebalance(const Layout& layout, const RebalanceOptions& options = {});

/// Takes every replica off `node`, which must be draining in `layout`.
[[nodiscard]] Plan PlanDrain(const Layout& layout, NodeIndex node);

/// Replaces the replicas of the nodes that are down, adds missing owners, and refills owners that
/// lack their copy.
[[nodiscard]] Plan PlanHeal(const Layout& layout);

/// Replaces only the replicas of `lost`, which are down.
[[nodiscard]] Plan PlanHeal(const Layout& layout, std::span<const NodeIndex> lost);

/// Adds owners to the shards that have fewer than their minimum, and changes nothing else.
[[nodiscard]] Plan PlanMinimum(const Layout& layout);

/// One move or one refusal. `layout` needs to contain only that shard.
[[nodiscard]] Plan PlanMove(const Layout& layout, ShardId shard, NodeIndex source,
                            NodeIndex destination);

/// A repair of each shard that has an owner. With one owner, it concerns only the index, and
/// omits `_internal`, excluded shards, and the shards that were never written.
[[nodiscard]] Plan PlanRepair(const Layout& layout);

/// The same moves, for a job that writes nothing and so needs no room.
[[nodiscard]] Plan PlanComparison(const Layout& layout);

}  // namespace almanac::supervisor::placement
