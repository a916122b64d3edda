// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When a data node can delete or receive a shard without harm to its other shards.
//
// Layer: supervisor/jobs. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/lookups.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor {

/// `shard` must be the result of a successful lookup.
[[nodiscard]] copies::ShardIdentity IdentityOf(ShardId id, const model::ShardView& shard);
/// The same with its first owners. The shard must exist.
[[nodiscard]] copies::ShardIdentity IdentityWithOwners(const model::Cluster& cluster, ShardId id);

/// A node that deletes a shard drops the ids of the series that only this shard has. If another
/// shard of the database begins to use one at that moment, its index loses the series. That is
/// likely within `margin` of the start of a group, and while another shard is new to the node.
/// Returns why `node` should not delete `shard` now, or nothing.
[[nodiscard]] std::string WhyNotRemoveNow(const model::Cluster& cluster, ShardId shard, NodeId node,
                                          WallTime now, Duration margin);

/// If the start of a group is among those reasons, returns the time at which that reason ends.
[[nodiscard]] std::optional<WallTime> NextRemovalTime(const model::Cluster& cluster, ShardId shard,
                                                      NodeId node, WallTime now, Duration margin);

/// The shards that `node` owns in current and future groups.
[[nodiscard]] std::vector<copies::ShardIdentity> UpcomingShards(const model::Cluster& cluster,
                                                                NodeId node, WallTime now);

}  // namespace almanac::supervisor
