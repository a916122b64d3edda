// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the servers whose clocks are so far ahead that they refuse the data nodes' tokens as
// expired.
//
// Layer: server/failover. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"

namespace almanac::server {

struct ServerClock {
  std::string address;
  Duration offset{};
  bool is_healthy = false;
};

/// Both fields are empty unless a server is ahead and another one can replace it.
struct ClockVerdict {
  std::map<std::string, Duration> ahead{};  ///< By how much each is ahead of the data nodes.
  std::set<std::string> sound{};            ///< The healthy servers that agree with the data nodes.
};

/// All offsets are relative to one clock. If the data nodes disagree, their largest group counts,
/// and the servers break a tie.
[[nodiscard]] ClockVerdict JudgeClocks(const std::vector<ServerClock>& servers,
                                       const std::vector<Duration>& data_nodes);

/// The healthy servers whose clocks allow them to lead: those that agree with the data nodes, or
/// without data nodes with most servers. If no server agrees, the clocks exclude none.
[[nodiscard]] std::set<std::string> FindSoundServers(const std::vector<ServerClock>& servers,
                                                     std::vector<Duration> data_nodes);

}  // namespace almanac::server
