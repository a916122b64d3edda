// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds out which shards a backup has to copy.
//
// Layer: backup. Blocking.
#pragma once

#include <vector>

#include "backup/nodes.h"
#include "backup/plan.h"
#include "datanode/throttle.h"

namespace almanac::backup {

/// Sets each shard's `copies`, its initial `doubts`, and its `need`, which is never left at
/// kRecheck. `listings` must be current. `throttle` limits the rate at which copies are read.
/// Returns the listings on which the result is based, which may be newer than the given ones.
[[nodiscard]] Listings FindShardsToCopy(Nodes& nodes, Listings listings,
                                        std::vector<ShardWork>& shards,
                                        datanode::Throttle& throttle);

}  // namespace almanac::backup
