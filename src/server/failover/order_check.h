// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when the leader reorders the meta nodes. Data nodes ask only the first one for leases, so
// no continuous query runs while that server is unhealthy.
//
// Layer: server/failover. Pure: time is an argument.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "consensus/types.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::server {

/// Why data nodes should prefer another server, from the mildest reason to the worst.
enum class Handicap : std::uint8_t { kNone, kTieBreaker, kSlowDisk, kWrongClock, kUnreachable };
/// The handicaps that Raft does not show, by HTTP address.
using Handicaps = std::map<std::string, Handicap>;

/// Only an unhealthy first server, or a tie-breaker before a healthy server, causes a new order. So
/// a recovered server is not moved back. Thread-compatible.
class OrderCheck {
 public:
  static constexpr Duration kUnhealthyMax = std::chrono::seconds(5);
  /// Time without a leader counts as unhealthy, but a new leader waits at least this long.
  static constexpr Duration kNewLeaderWait = std::chrono::milliseconds(1500);

  /// Returns the command to propose, if any: the servers by their handicaps, and otherwise in their
  /// present order.
  [[nodiscard]] std::optional<model::ReorderMetaNodes> Next(const model::Cluster& cluster,
                                                            const consensus::MemberStatus& raft,
                                                            Instant now,
                                                            const Handicaps& handicaps);
  /// The reason for the last command. If false, it only moves a tie-breaker back.
  [[nodiscard]] bool is_first_unhealthy() const { return is_first_unhealthy_; }

 private:
  /// When the first server was last healthy, and the commit index of that moment.
  struct LastHealthy {
    NodeId node;
    Instant time;
    LogIndex commit;
  };

  std::optional<Instant> leaderless_since_;
  std::optional<LastHealthy> first_;  ///< Set only on the leader.
  bool is_first_unhealthy_ = false;
};

}  // namespace almanac::server
