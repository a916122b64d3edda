// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where a metadata server's replicas come from: raft nodes in a process, others in a simulator.
//
// Layer: apps.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "server/membership/member.h"
#include "server/membership/replica.h"

namespace almanac::apps {

class Replicas : public server::ReplicaFactory {
 public:
  using PeerCheck = std::function<std::optional<server::HandshakeRefusal>(RaftId)>;
  using OnRefused = std::function<void(RaftId, bool, const std::string&)>;

  /// Who may connect; before the first Start. The member exists only after its factory.
  virtual void SetPeerCheck(PeerCheck check) = 0;
  /// Hears of every refusal by a peer, and whether it is because this node was removed; before the
  /// first Start. Must not block.
  virtual void SetOnRefused(OnRefused on_refused) = 0;
  /// Hears when the server at a peer's address proves the secret and reports no membership; before
  /// the first Start. Must not block.
  virtual void SetOnUnjoinedPeer(std::function<void(RaftId)> on_unjoined) = 0;
  /// Hears when a member dials this server while no replica runs, and whether it has proved the
  /// secret. Must not block. The previous function is not called once this returns.
  virtual void SetOnCalled(std::function<void(bool)> on_called) = 0;
};

}  // namespace almanac::apps
