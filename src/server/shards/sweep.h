// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sweep: late handoff recreates a shard on a former owner, where no query reads it.
//
// Layer: server/shards. Pure.
#pragma once

#include <map>

#include "datanode/data_node_rpc.h"
#include "model/cluster.h"
#include "model/shard_commands.h"

namespace almanac::server {

using ShardListings = std::map<NodeId, std::map<ShardId, datanode::HeldShard>>;

struct SweepPlan {
  /// Retires every copy of a live shard that has other owners and that no job is working on.
  model::StartJob job;
  /// Copies of shards that the metadata does not list. They are never deleted.
  std::size_t unknown_copies = 0;
};

[[nodiscard]] SweepPlan PlanSweep(const model::Cluster& cluster, const ShardListings& listings);

}  // namespace almanac::server
