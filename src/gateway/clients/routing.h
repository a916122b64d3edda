// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the nodes that may answer a query.
//
// Layer: gateway. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "gateway/clients/query_plan.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {

struct Route {
  /// The nodes that are better than the gateway's own, the best first. They point into the routes.
  std::vector<const wire::RouteNode*> others{};
  const wire::RouteNode* own = nullptr;  ///< Null if the leader does not list it.
  std::string lacking{};                 ///< A database of which the own node has an unfit copy.
  bool is_unsettled = false;             ///< See wire::DatabaseRoute::is_unsettled.
};

/// `turn` rotates the nodes that are equally good. While the own node `is_reopening` a shard of
/// those databases, another home is better.
[[nodiscard]] Route ChooseRoute(const wire::QueryRoutes& routes, const std::string& own_address,
                                const DatabaseNames& databases, std::uint64_t turn,
                                bool is_reopening = false);

/// Empty if the database has no shards.
[[nodiscard]] std::vector<const wire::RouteNode*> OwnersOf(const wire::QueryRoutes& routes,
                                                           const std::string& database);

}  // namespace almanac::gateway
