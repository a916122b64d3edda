// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when the leader reorders the meta nodes. Data nodes ask only the first one for leases, so
// no continuous query runs while that server is unhealthy.
//
// Layer: server/failover. Pure: time is an argument.
#pragma once

#include <chrono>
#include <optional>

#include "base/clock.h"
#include "consensus/types.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::server {

/// Only an unhealthy first server causes a new order, so a recovered server is not moved back.
/// Thread-compatible.
class OrderCheck {
 public:
  static constexpr Duration kUnhealthyMax = std::chrono::seconds(5);
  /// Time without a leader counts as unhealthy, but a new leader waits at least this long.
  static constexpr Duration kNewLeaderWait = std::chrono::milliseconds(1500);

  /// Returns the command to propose, if any: healthy servers first, each group in its present
  /// order.
  [[nodiscard]] std::optional<model::ReorderMetaNodes> Next(const model::Cluster& cluster,
                                                            const consensus::MemberStatus& raft,
                                                            Instant now);

 private:
  /// When the first server was last healthy, and the commit index of that moment.
  struct LastHealthy {
    NodeId node;
    Instant time;
    LogIndex commit;
  };

  std::optional<Instant> leaderless_since_;
  std::optional<LastHealthy> first_;  ///< Set only on the leader.
};

}  // namespace almanac::server
