// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/leader_hints.h"

#include <algorithm>
#include <chrono>

namespace almanac::supervisor {
namespace {

/// The hints are repeated, because a gateway ignores one that closely follows another.
constexpr int kLeaderHintRounds = 4;
constexpr std::chrono::seconds kBetweenLeaderHints{1};

struct SentLeaderHints {
  int rounds = 0;
  Instant next_at = Instant::min();
};

}  // namespace

void SendLeaderHints(store::LeaderTerm& term, const store::Store& store, const CensusReport& report,
                     Instant now, const SendLeaderHint& send) {
  const auto sent = term.Keep<SentLeaderHints>();
  if (sent->rounds == kLeaderHintRounds || now < sent->next_at) return;
  *sent = {sent->rounds + 1, now + kBetweenLeaderHints};
  const auto replica = store.consensus();
  if (!replica) return;
  const auto cluster = store.view()->cluster;
  const std::vector<model::Member>& members = cluster->private_state().members->members;
  const auto self = std::ranges::find(members, replica->status().self, &model::Member::raft_id);
  if (self == members.end()) return;
  for (const DataNodeReport& node : report.nodes) {
    if (node.gateway_start) send(node.node.tcp_address, self->http_address);
  }
}

}  // namespace almanac::supervisor
