// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the replicated notes on shards whose copies are all lost.
//
// Layer: server/census. Pure.
#pragma once

#include <vector>

#include "base/strong_id.h"
#include "model/cluster.h"

namespace almanac::server {

/// The live shards that are noted as lost, by rising id. A pass over all notes.
[[nodiscard]] std::vector<ShardId> LostShards(const model::Cluster& cluster);

/// Whether the shard is noted as one that has had points, and is not given up.
[[nodiscard]] bool HasHadPoints(const model::Cluster& cluster, ShardId shard);
[[nodiscard]] bool IsGivenUp(const model::Cluster& cluster, ShardId shard);

}  // namespace almanac::server
