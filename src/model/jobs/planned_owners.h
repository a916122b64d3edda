// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The owners that shards will have when a job has ended.
//
// Layer: model. Pure.
#pragma once

#include <map>

#include "model/cluster.h"

namespace almanac::model {

/// A shard without an entry keeps its present owners.
using PlannedOwners = std::map<ShardId, ShardOwners>;

/// Returns what IsSplit() will return once the shards in `planned` have their new owners.
[[nodiscard]] bool IsSplitAfter(const Database& database, const PlannedOwners& planned);

}  // namespace almanac::model
