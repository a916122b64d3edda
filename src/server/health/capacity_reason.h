// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The warning about a data node that holds more than its declared capacity allows.
//
// Layer: server/health. Pure.
#pragma once

#include <optional>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Returns no reason if the node has no capacity label, or stays within `capacity-percent`.
[[nodiscard]] std::optional<HealthReason> CapacityReason(const ClusterFacts& facts,
                                                         const supervisor::DataNodeReport& node);

}  // namespace almanac::server
