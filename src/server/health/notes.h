// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The notes of a status: what an operator should know, although nothing is broken.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// `servers` is the list that the same status reports in ClusterStatus::servers.
[[nodiscard]] std::vector<HealthReason> StatusNotes(const ClusterFacts& facts,
                                                    const std::vector<ServerStatus>& servers);

}  // namespace almanac::server
