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

/// Reports clocks that differ from most others; clocks that the leader has not read are ignored.
/// These reasons appear in the cluster's status, but not in a single server's health.
[[nodiscard]] std::vector<HealthReason> ClockReasons(const ClusterFacts& facts);

}  // namespace almanac::server
