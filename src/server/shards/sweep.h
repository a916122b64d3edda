// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sweep finishes what jobs have left on nodes that were down, and collects late handoff, which
// creates a shard again on a former owner. It touches only copies that a job has recorded.
//
// Layer: server/shards.
#pragma once

#include <map>
#include <stop_token>

#include "model/cluster.h"
#include "model/shard_commands.h"
#include "server/shards/node_probes.h"

namespace almanac::server {

/// Of the nodes that responded.
using ShardListings = std::map<NodeId, std::map<ShardId, datanode::HeldShard>>;

struct SweepPlan {
  /// Merges and deletes the copies of former owners, and deletes unfinished ones. Deletes a
  /// surplus copy only if the owners have all its values.
  model::StartJob job;
  model::ForgetCopies forget;
};

/// Pure. `cluster` must be older than the listings.
[[nodiscard]] SweepPlan PlanSweep(const model::Cluster& cluster, const ShardListings& listings,
                                  WallTime now);

/// Lists the data nodes and commits the plan, if any copy is recorded. Blocks.
void Sweep(const JobEnvironment& environment, const std::stop_token& stop);

}  // namespace almanac::server
