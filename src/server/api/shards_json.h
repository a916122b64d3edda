// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The JSON of /show-shards.
//
// Layer: server/api.
#pragma once

#include <string>

#include "base/clock.h"
#include "model/cluster.h"
#include "server/datanode/shard_moves.h"

namespace almanac::server {

/// Every shard whose group is neither deleted nor older than its policy keeps data, in stored
/// order; "null" where there is none. `held`: what the data nodes say, or null where they were not
/// asked. An owner that is no data node has an empty address.
/// `with_failures`: an owner that listed nothing shows why, instead of the reference's "not found".
[[nodiscard]] std::string ShardsJson(const model::Cluster& cluster, WallTime now,
                                     const Inventory* held, bool with_failures);

}  // namespace almanac::server
