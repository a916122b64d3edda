// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/order_check.h"

#include <algorithm>
#include <vector>

namespace almanac::server {
namespace {

/// A healthy server is this leader, or a voter that answers it and has the log up to `commit`.
bool IsHealthyServer(const model::Cluster& cluster, const consensus::MemberStatus& raft,
                     const model::Node& node, LogIndex commit) {
  return std::ranges::any_of(
      cluster.private_state().members->members, [&](const model::Member& member) {
        if (member.http_address != node.http_address) return false;
        if (member.raft_id == raft.self) return true;
        const auto peer =
            std::ranges::find(raft.peers, member.raft_id, &consensus::PeerProgress::id);
        return peer != raft.peers.end() && peer->is_active && !peer->is_learner &&
               peer->matched >= commit;
      });
}

bool IsTieBreakerNode(const model::Cluster& cluster, const consensus::MemberStatus& raft,
                      const model::Node& node) {
  const auto& members = cluster.private_state().members->members;
  return std::ranges::any_of(raft.peers, [&](const consensus::PeerProgress& peer) {
    const auto member = std::ranges::find(members, peer.id, &model::Member::raft_id);
    return peer.is_tie_breaker && member != members.end() &&
           member->http_address == node.http_address;
  });
}

}  // namespace

std::optional<model::ReorderMetaNodes> OrderCheck::Next(const model::Cluster& cluster,
                                                        const consensus::MemberStatus& raft,
                                                        Instant now, const Handicaps& handicaps) {
  const RaftId leader = raft.leadership.leader;
  const std::vector<model::Node>& nodes = cluster.public_state().meta_nodes->nodes;
  // A sole member keeps whatever list its clients have written.
  if (!raft.leadership.is_serving || nodes.empty() ||
      cluster.private_state().members->members.size() < 2) {
    const bool is_led = raft.leadership.is_serving || (leader != RaftId() && leader != raft.self);
    leaderless_since_ = is_led ? std::nullopt : std::optional(leaderless_since_.value_or(now));
    first_.reset();
    return std::nullopt;
  }
  if (!first_ || first_->node != nodes.front().id) {
    const Instant earliest = now - (kUnhealthyMax - kNewLeaderWait);
    first_ = {nodes.front().id, std::max(leaderless_since_.value_or(now), earliest), raft.commit};
    leaderless_since_.reset();
  }
  const LogIndex commit = first_->commit;
  const auto is_tie_breaker = [&](const model::Node& node) {
    return IsTieBreakerNode(cluster, raft, node);
  };
  const auto handicap = [&](const model::Node& node) {
    if (!IsHealthyServer(cluster, raft, node, commit)) return Handicap::kUnreachable;
    const auto found = handicaps.find(node.http_address);
    if (found != handicaps.end()) return found->second;
    return is_tie_breaker(node) ? Handicap::kTieBreaker : Handicap::kNone;
  };
  const Handicap mildest = handicap(*std::ranges::min_element(nodes, {}, handicap));
  if (mildest == Handicap::kUnreachable) return std::nullopt;
  const bool is_tie_breaker_early = std::ranges::contains(
      std::ranges::find_if(nodes, is_tie_breaker), nodes.end(), Handicap::kNone, handicap);
  if (handicap(nodes.front()) == mildest && !is_tie_breaker_early) {
    first_ = {nodes.front().id, now, raft.commit};
  }
  if (now - first_->time < kUnhealthyMax) return std::nullopt;
  first_->time = now;  // Spaces out the attempts if this one fails.
  is_first_unhealthy_ = handicap(nodes.front()) > Handicap::kTieBreaker;
  std::vector<model::Node> sorted = nodes;
  std::ranges::stable_sort(sorted, {}, handicap);
  model::ReorderMetaNodes command;
  for (const model::Node& node : sorted) command.order.push_back(node.id);
  return command;
}

}  // namespace almanac::server
