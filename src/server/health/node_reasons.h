// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The reasons of the cluster's status that concern data nodes. The status is ok only with recent
// proof from each node that it lists its shards, stores its writes and delivers its queues.
//
// Layer: server/health. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Of one kind. The list of data nodes has the others.
inline constexpr std::size_t kNodeReasonsMax = 5;

[[nodiscard]] std::vector<HealthReason> DataNodeReasons(const ClusterFacts& facts);

}  // namespace almanac::server
