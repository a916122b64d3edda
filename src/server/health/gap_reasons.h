// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The warnings of gaps in the results of continuous queries that the leader does not close.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

[[nodiscard]] std::vector<HealthReason> GapReasons(const ClusterFacts& facts);

}  // namespace almanac::server
