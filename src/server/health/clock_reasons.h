// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the servers and data nodes whose clocks differ from the others'.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Only the cluster's status has these reasons. A clock that the leader has not read counts as
/// correct.
[[nodiscard]] std::vector<HealthReason> ClockReasons(const ClusterFacts& facts);

}  // namespace almanac::server
