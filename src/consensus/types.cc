// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/types.h"

#include <algorithm>
#include <tuple>

namespace almanac::consensus {

bool Configuration::HasVoter(RaftId id) const { return std::ranges::binary_search(voters, id); }

bool Configuration::Contains(RaftId id) const {
  return HasVoter(id) || std::ranges::binary_search(learners, id) ||
         std::ranges::binary_search(voters_outgoing, id) ||
         std::ranges::binary_search(learners_next, id);
}

bool Configuration::IsExactly(RaftId id) const {
  return voters.size() == 1 && voters.front() == id && learners.empty() && !is_joint();
}

bool IsBetterSuccessor(const PeerProgress& one, const PeerProgress& other) {
  const auto merits = [](const PeerProgress& peer) {
    const bool can_stay = peer.is_active && !peer.needs_snapshot && !peer.is_tie_breaker;
    return std::tuple(peer.is_active, can_stay, peer.matched, !peer.is_tie_breaker);
  };
  return merits(one) > merits(other);
}

}  // namespace almanac::consensus
