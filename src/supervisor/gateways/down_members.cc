// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/down_members.h"

#include <algorithm>

#include "base/digest.h"

namespace almanac::supervisor {

wire::DownMembers FindDownMembers(const model::Cluster& cluster,
                                  const consensus::MemberStatus& raft, const Census& census) {
  wire::DownMembers down;
  std::size_t silent_voters = 0;
  for (const model::Member& member : cluster.private_state().members->members) {
    const auto peer = std::ranges::find(raft.peers, member.raft_id, &consensus::PeerProgress::id);
    if (member.raft_id == raft.self || peer == raft.peers.end() || peer->is_active) continue;
    down.servers.push_back(member.http_address);
    if (!peer->is_learner) ++silent_voters;
  }
  if (2 * silent_voters >= raft.configuration.voters.size()) return {};
  const auto report = census.report();
  for (const DataNodeReport& node : report->nodes) {
    // Any user can register any address, which must not make the gateways call it.
    if (node.state == DataNodeState::kDown && census.IsKnown(node.node)) {
      down.data_nodes.push_back(node.node.tcp_address);
    }
  }
  return down;
}

std::uint64_t HashOfDownMembers(const wire::DownMembers& down) {
  std::uint64_t hash = 0;
  for (const auto* addresses : {&down.servers, &down.data_nodes}) {
    for (const std::string& each : *addresses) hash += DigestBuilder().Add(each).Finish().value;
  }
  return hash;
}

}  // namespace almanac::supervisor
