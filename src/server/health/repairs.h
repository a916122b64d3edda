// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The fills and recomputations that the leader carries out by itself, as users see them.
//
// Layer: server/health. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/health/cluster_status.h"
#include "supervisor/gaps/fills/fill.h"

namespace almanac::server {

struct Repair {
  /// A pending repair has no obstacle, but has changed nothing yet.
  enum class State : std::uint8_t { kRunning, kPending, kWaiting };

  bool is_fill = false;  ///< Otherwise it is a recomputation.
  State state = State::kPending;
  std::string database{};
  std::string subject{};  ///< The shard with its two nodes, or the query.
  std::string detail{};   ///< Its progress, or what it waits for.
  WallTime known_since{};
  std::uint64_t runs = 0;  ///< Those that a recomputation has left.
};

[[nodiscard]] std::string_view Name(Repair::State state);

/// Sorted by state. It omits the gaps that only an operator can close.
[[nodiscard]] std::vector<Repair> ListRepairs(
    const supervisor::CensusReport& census, const model::Cluster& cluster, WallTime now,
    const supervisor::gaps::FillMeters::Readings& fills = {});

/// Adds the notes on repairs, and the warning of a fill that has waited too long.
void AddRepairs(const ClusterFacts& facts, ClusterStatus* status);

}  // namespace almanac::server
