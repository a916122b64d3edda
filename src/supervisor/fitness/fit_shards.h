// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which shards a backup may read from one replica, without a comparison.
//
// Layer: supervisor/fitness. Pure. It visits every shard group.
#pragma once

#include <vector>

#include "supervisor/fitness/judge.h"

namespace almanac::supervisor::fitness {

/// The replicated shards whose replicas the leader has no reason to think different.
[[nodiscard]] std::vector<ShardId> FitShards(const Judge& judge);

}  // namespace almanac::supervisor::fitness
