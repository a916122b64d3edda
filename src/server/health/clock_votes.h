// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the clocks of most hosts say: whether a shard group has expired, and whose clock is wrong.
//
// Layer: server/health. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "model/expiry.h"
#include "server/health/clock_reader.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

struct HostClocks {
  std::vector<ClockReading> servers{};  ///< Those that have answered, including this one.
  std::size_t voters = 0;               ///< Of the Raft group.
  std::map<NodeId, ClockReading> data_nodes{};
};

/// Each host has one vote, however many servers and data nodes it runs. A tie means no.
template <typename Agrees>
[[nodiscard]] bool DoMostHostsAgree(const HostClocks& clocks, const Agrees& agrees) {
  // Processes behind one address can have different clocks, and then most of them decide its vote.
  std::map<std::string, int> balances;
  const auto add = [&](const ClockReading& clock) {
    balances[clock.host] += agrees(clock) ? 1 : -1;
  };
  std::ranges::for_each(clocks.servers, add);
  for (const auto& [id, clock] : clocks.data_nodes) add(clock);
  // A leader has a quorum, so other servers run, and its host must not decide without them.
  if (balances.size() == 1 && 2 * clocks.servers.size() <= clocks.voters) return false;
  const auto yes =
      std::ranges::count_if(balances, [](const auto& host) { return host.second > 0; });
  return 2 * yes > std::ssize(balances);
}

[[nodiscard]] inline bool HasExpiredForMostHosts(const HostClocks& clocks, model::UnixNanos expiry,
                                                 Instant now) {
  return DoMostHostsAgree(clocks, [&](const ClockReading& clock) {
    return model::CountsAsExpired(expiry, clock.At(now));
  });
}

/// Returns the data nodes that are kClockErrorMax or more ahead of most hosts, or behind them. Each
/// has its lead over the nearest of those clocks.
[[nodiscard]] inline std::map<NodeId, Duration> FindWrongClocks(const HostClocks& clocks) {
  std::map<NodeId, Duration> errors;
  for (const auto& [id, own] : clocks.data_nodes) {
    for (const int sign : {1, -1}) {
      Duration nearest = Duration::max();
      const auto is_far = [&](const ClockReading& other) {
        const Duration distance(
            ClampedSum(sign * own.shown.unix_nanos, -sign * other.At(own.read_at).unix_nanos));
        if (distance >= supervisor::kClockErrorMax) nearest = std::min(nearest, distance);
        return distance >= supervisor::kClockErrorMax;
      };
      if (DoMostHostsAgree(clocks, is_far)) errors[id] = sign * nearest;
    }
  }
  return errors;
}

}  // namespace almanac::server
