// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether a shard group has expired, by the clocks of most hosts.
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

namespace almanac::server {

struct HostClocks {
  std::vector<ClockReading> servers{};  ///< Those that have answered, including this one.
  std::size_t voters = 0;               ///< Of the Raft group.
  std::map<NodeId, ClockReading> data_nodes{};
};

/// Each host has one vote, however many servers and data nodes it runs. A tie means no.
[[nodiscard]] inline bool HasExpiredForMostHosts(const HostClocks& clocks, model::UnixNanos expiry,
                                                 Instant now) {
  // Processes behind one address can have different clocks, and then most of them decide its vote.
  std::map<std::string, int> balances;
  const auto add = [&](const ClockReading& clock) {
    balances[clock.host] += model::CountsAsExpired(expiry, clock.At(now)) ? 1 : -1;
  };
  std::ranges::for_each(clocks.servers, add);
  for (const auto& [id, clock] : clocks.data_nodes) add(clock);
  // A leader has a quorum, so other servers run, and its host must not decide without them.
  if (balances.size() == 1 && 2 * clocks.servers.size() <= clocks.voters) return false;
  const auto yes =
      std::ranges::count_if(balances, [](const auto& host) { return host.second > 0; });
  return 2 * yes > std::ssize(balances);
}

}  // namespace almanac::server
