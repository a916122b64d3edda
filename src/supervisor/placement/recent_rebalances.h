// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rebalances whose result still stands. Listed sizes keep changing for hours after a write or a
// move, while nodes flush and compact; without this memory a later plan could undo an earlier one.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <chrono>
#include <vector>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/placement/layout.h"

namespace almanac::supervisor::placement {

/// By default, a node compacts a shard fully 4 hours after its last write.
inline constexpr std::chrono::hours kSettlingTime{6};

/// The rebalance jobs of the last kSettlingTime, newest first, back to the last other change of a
/// data node, a policy or an owner. The pointers live as long as the cluster.
[[nodiscard]] std::vector<const model::ShardJob*> RecentRebalances(const model::Cluster& cluster,
                                                                   WallTime now);

/// Pins the replicas that those jobs have placed.
void PinPlacedReplicas(const std::vector<const model::ShardJob*>& jobs, Layout* layout);

}  // namespace almanac::supervisor::placement
