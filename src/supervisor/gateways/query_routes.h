// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parts of the gateways' routes that do not depend on shards.
//
// Layer: supervisor/gateways. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "supervisor/gateways/read_verdicts.h"

namespace almanac::supervisor {

/// In the order of the census.
[[nodiscard]] std::vector<wire::RouteNode> JudgeRouteNodes(const fitness::Judge& judge,
                                                           const ReadFacts& facts);

/// See wire::QueryRoutes::monitors. Visits every user that has an account.
[[nodiscard]] std::vector<std::string> FindMonitors(const model::Cluster& cluster);

/// The value for wire::QueryRoutes::id.
[[nodiscard]] std::uint64_t HashOfRoutes(const wire::QueryRoutes& routes);

}  // namespace almanac::supervisor
