// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/handover_check.h"

#include <algorithm>
#include <utility>

namespace almanac::server {

std::set<RaftId> HeardVoters(const consensus::MemberStatus& raft) {
  std::set<RaftId> heard;
  for (const consensus::PeerProgress& peer : raft.peers) {
    if (peer.id != raft.self && peer.is_active && !peer.is_learner) heard.insert(peer.id);
  }
  return heard;
}

std::vector<RaftId> FindSuccessors(const consensus::MemberStatus& raft, LogIndex commit,
                                   const std::map<RaftId, Candidacy>& reports) {
  const std::set<RaftId> heard = HeardVoters(raft);
  const auto misses = [&](RaftId from, RaftId to) {
    return from != to && reports.contains(from) && !reports.at(from).reaches.contains(to);
  };
  std::vector<consensus::PeerProgress> peers = raft.peers;
  std::ranges::stable_sort(peers, consensus::IsBetterSuccessor);
  std::vector<RaftId> successors;
  for (const consensus::PeerProgress& peer : peers) {
    if (!heard.contains(peer.id) || peer.matched < commit) continue;
    if (!reports.contains(peer.id) || !reports.at(peer.id).is_willing) continue;
    // Raft needs a connection in each direction.
    const auto is_cut = [&](RaftId other) {
      return misses(peer.id, other) || misses(other, peer.id);
    };
    if (std::ranges::none_of(heard, is_cut)) successors.push_back(peer.id);
  }
  return successors;
}

bool HandoverPace::Begin(const consensus::Leadership& leadership, Instant now) {
  if (!leadership.is_serving) return false;
  if (now - std::exchange(led_at_, now) >= kLasting) {
    back_off_ = kSearchPause;
    next_search_ = now;
  }
  if (std::exchange(term_, leadership.term) != leadership.term) {
    next_search_ = std::max(next_search_, now + kSearchPause);
  }
  return now >= next_search_ && !std::exchange(is_searching_, true);
}

void HandoverPace::End(bool has_tried_transfer, Instant now) {
  is_searching_ = false;
  next_search_ = now + (has_tried_transfer ? back_off_ : kSearchPause);
  if (has_tried_transfer) back_off_ = std::min(2 * back_off_, kBackOffMax);
}

}  // namespace almanac::server
