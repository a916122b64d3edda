// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the replicated notes on shards (model::ShardNote). supervisor/losses decides them.
//
// Layer: supervisor/census. Pure.
#pragma once

#include <vector>

#include "base/strong_id.h"
#include "model/cluster.h"

namespace almanac::supervisor {

/// Returns the live shards that are recorded as lost, sorted by id. It visits every ShardNote.
[[nodiscard]] std::vector<ShardId> LostShards(const model::Cluster& cluster);

/// Returns whether the shard is recorded as having had points, and no operator has given it up.
[[nodiscard]] bool HasHadPoints(const model::Cluster& cluster, ShardId shard);
[[nodiscard]] bool IsGivenUp(const model::Cluster& cluster, ShardId shard);

}  // namespace almanac::supervisor
