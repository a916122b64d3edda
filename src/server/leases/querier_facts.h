// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the rule for continuous queries (querier_rule.h) knows of the data nodes.
//
// Layer: server/leases. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "base/clock.h"
#include "base/strong_id.h"
#include "server/fitness/judge.h"

namespace almanac::server {

enum class QuerierState : std::uint8_t {
  kSound,
  kUnfit,      ///< It runs, but gets no clients, for example because its writes fail.
  kReturning,  ///< It is starting or catching up, so it may lack the newest points.
  kDown,       ///< Or removed from the cluster.
};

struct QuerierNode {
  QuerierState state = QuerierState::kSound;
  bool is_in_maintenance = false;
  std::optional<Instant> returned_at{};  ///< When it came back from its last restart or outage.

  [[nodiscard]] bool is_ready() const {
    return state == QuerierState::kSound && !is_in_maintenance;
  }
};

struct QuerierFacts {
  std::map<NodeId, QuerierNode> nodes{};
  /// The distinct sets of owners among the recent shards of databases with continuous queries.
  std::set<std::set<NodeId>> owners{};

  /// A node that is not in `nodes` is reported as kUnfit.
  [[nodiscard]] QuerierNode Of(NodeId node) const;
  /// Whether a query on `runner` may read from `source`, which is so if `source` owns a recent
  /// shard that `runner` does not own.
  [[nodiscard]] bool MayRead(NodeId runner, NodeId source) const;
  /// The number of sets in `owners` that lack the node.
  [[nodiscard]] std::size_t CountLacking(NodeId node) const;
};

/// Visits every data node and database, but only the recent shard groups.
[[nodiscard]] QuerierFacts GatherQuerierFacts(const fitness::Judge& judge);

}  // namespace almanac::server
