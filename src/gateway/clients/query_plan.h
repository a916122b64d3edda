// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a query needs beyond the checks of its node, and where it may run.
//
// Layer: gateway. Pure.
#pragma once

#include <set>
#include <string>

#include "gateway/clients/request.h"

namespace almanac::gateway {

using DatabaseNames = std::set<std::string>;

/// A node authorizes all statements of a request before it runs the first. This one needs no right,
/// and fails, so none of the others runs.
inline constexpr std::string_view kFailingStatement = "SHOW TAG KEY CARDINALITY WHERE time > 0";

/// The rights that the node would not ask for.
struct Rights {
  DatabaseNames reads{};
  DatabaseNames writes{};
  bool needs_monitor = false;  ///< An admin has that too.
  std::string needs_admin{};   ///< If so, why.

  [[nodiscard]] bool empty() const {
    return reads.empty() && writes.empty() && !needs_monitor && needs_admin.empty();
  }
  /// Statements without any effect, which a node authorizes only for a user with these rights.
  [[nodiscard]] std::string Probe() const;
  /// The error for a user without them.
  [[nodiscard]] std::string Denial() const;
};

struct QueryPlan {
  Rights rights{};
  DatabaseNames databases{};  ///< It reads their shards.
  bool reads_shards = false;  ///< Also true if it is unknown whose.
  bool may_forward = false;   ///< Any node gives the same answer, and a repetition does no harm.
  bool writes = false;        ///< It has INTO.
  bool deletes = false;       ///< It has a statement of influxql/deletes.h, or may hide one.
};

/// For a request that ReadQuery() has completed.
[[nodiscard]] QueryPlan PlanQuery(const ClientRequest& request);

}  // namespace almanac::gateway
