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

/// Gives each shard its copies, its first doubts, and a need other than kRecheck. `listings` are
/// current. `throttle` limits the bytes that it reads. Returns the listings on which the result
/// rests.
[[nodiscard]] Listings Survey(Nodes& nodes, Listings listings, std::vector<ShardWork>& shards,
                              datanode::Throttle& throttle);

}  // namespace almanac::backup
