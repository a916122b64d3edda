// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/host_clocks.h"

#include <chrono>
#include <optional>
#include <vector>

#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

/// A node sends one command for each expired group, and each new reading waits for silent hosts.
constexpr std::chrono::seconds kHostClocksLife{5};

}  // namespace

HostClocks HostClockReader::Read() {
  const std::lock_guard turn(reading_);
  if (env_.clock.Now() < clocks_valid_until_) return clocks_;
  const auto cluster = env_.store.view()->cluster;
  clocks_ = {};
  // If this server's clock is the wrong one, every other host's certificate may look expired. The
  // requests carry no secret, and a forged response cannot start a deletion.
  constexpr bool kAnyCertificate = true;
  std::vector<ClockRequest> requests;
  for (const model::Member& member : MembersOf(*cluster)) {
    requests.push_back({&env_.servers, member.http_address, "/live", kAnyCertificate});
    if (env_.member.configuration().HasVoter(member.raft_id)) ++clocks_.voters;
  }
  std::vector<NodeId> nodes(requests.size());
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    if (!env_.is_known(node)) continue;
    requests.push_back({&env_.data_nodes, node.tcp_address, "/status", kAnyCertificate});
    nodes.push_back(node.id);
  }
  const auto readings = ReadClocks(env_.clock, requests);
  for (std::size_t i = 0; i < readings.size(); ++i) {
    const std::optional<ClockReading>& reading = readings[i];
    if (reading && nodes[i] != NodeId()) clocks_.data_nodes[nodes[i]] = *reading;
    if (reading && nodes[i] == NodeId()) clocks_.servers.push_back(*reading);
  }
  // A single server need not be able to reach its own address.
  if (clocks_.servers.empty() && clocks_.voters <= 1) {
    clocks_.voters = 0;
    if (clocks_.data_nodes.empty())
      clocks_.servers = {{"", env_.clock.WallNow(), env_.clock.Now()}};
  }
  clocks_valid_until_ = env_.clock.Now() + kHostClocksLife;
  return clocks_;
}

}  // namespace almanac::server
