// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/clock_check.h"

#include <algorithm>
#include <utility>

#include "credentials/token.h"

namespace almanac::server {
namespace {

/// The margin covers the error of reading two clocks in whole seconds over the network.
constexpr Duration kRefusingLead = credentials::kTokenLifetime - std::chrono::seconds(5);

/// Two servers that agree with the same data node also accept each other's tokens.
bool ClocksAgree(Duration one, Duration other) {
  return std::chrono::abs(one - other) < kRefusingLead / 2;
}

}  // namespace

ClockVerdict JudgeClocks(const std::vector<ServerClock>& servers,
                         const std::vector<Duration>& data_nodes) {
  if (data_nodes.empty()) return {};
  const Duration usual = std::ranges::max(data_nodes, {}, [&](Duration node) {
    const auto agrees = [node](Duration other) { return ClocksAgree(node, other); };
    return std::pair(std::ranges::count_if(data_nodes, agrees),
                     std::ranges::count_if(servers, agrees, &ServerClock::offset));
  });
  ClockVerdict verdict;
  for (const ServerClock& server : servers) {
    if (server.offset - usual >= kRefusingLead)
      verdict.ahead[server.address] = server.offset - usual;
    if (server.is_healthy && ClocksAgree(server.offset, usual))
      verdict.sound.insert(server.address);
  }
  if (verdict.ahead.empty() || verdict.sound.empty()) return {};
  return verdict;
}

}  // namespace almanac::server
