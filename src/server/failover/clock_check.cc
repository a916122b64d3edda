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

/// `data_nodes` must not be empty.
Duration UsualOffset(const std::vector<ServerClock>& servers,
                     const std::vector<Duration>& data_nodes) {
  return std::ranges::max(data_nodes, {}, [&](Duration node) {
    const auto agrees = [node](Duration other) { return ClocksAgree(node, other); };
    return std::pair(std::ranges::count_if(data_nodes, agrees),
                     std::ranges::count_if(servers, agrees, &ServerClock::offset));
  });
}

}  // namespace

ClockVerdict JudgeClocks(const std::vector<ServerClock>& servers,
                         const std::vector<Duration>& data_nodes) {
  if (data_nodes.empty()) return {};
  const Duration usual = UsualOffset(servers, data_nodes);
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

std::set<std::string> FindSoundServers(const std::vector<ServerClock>& servers,
                                       std::vector<Duration> data_nodes) {
  if (servers.empty()) return {};
  if (data_nodes.empty()) {
    for (const ServerClock& server : servers) data_nodes.push_back(server.offset);
  }
  const Duration usual = UsualOffset(servers, data_nodes);
  const auto agrees = [usual](const ServerClock& server) {
    return ClocksAgree(server.offset, usual);
  };
  const bool is_any_right = std::ranges::any_of(servers, agrees);
  std::set<std::string> sound;
  for (const ServerClock& server : servers) {
    if (server.is_healthy && (agrees(server) || !is_any_right)) sound.insert(server.address);
  }
  return sound;
}

}  // namespace almanac::server
