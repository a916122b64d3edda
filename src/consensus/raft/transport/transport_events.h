// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the transport tells the member that it carries messages for.
//
// Layer: consensus/raft/transport.
#pragma once

#include <optional>
#include <string_view>

#include "base/error.h"
#include "consensus/raft/raft_core.h"
#include "consensus/raft/transport/peer_identity.h"

namespace almanac::consensus::raft {

/// Called on the raft loop, never inside a call of PeerTransport: the engine isn't entered from
/// within itself.
class TransportEvents {
 public:
  virtual ~TransportEvents() = default;
  /// A member with a proved secret and group wants to connect: nothing, or why it may not.
  [[nodiscard]] virtual std::optional<Refusal> Admit(RaftId peer) = 0;
  [[nodiscard]] virtual FrameVerdict OnFrame(RaftId from, std::string_view message,
                                             Burst burst) = 0;
  /// Part of a message has arrived.
  virtual void OnFrameProgress(RaftId /*from*/) {}
  [[nodiscard]] virtual FrameVerdict OnSnapshotReceived(RaftId from, std::string_view message,
                                                        const SnapshotMeta& meta) = 0;
  /// A snapshot can't be written here: kExhausted if there is no room for it.
  virtual void OnSnapshotNotKept(RaftId from, const Error& why) = 0;
  virtual void OnPeerUnreachable(RaftId peer) = 0;
  /// The message connections with `peer` have closed in both directions, and its port refuses a new
  /// one. Reported once for each closed connection to it, after the last message from it.
  virtual void OnPeerGone(RaftId peer) = 0;
  /// kInternal: our own file can't be read.
  virtual void OnSnapshotSent(RaftId peer, const Status& outcome) = 0;
  /// `peer` refused our connection.
  virtual void OnRefused(RaftId peer, const Refusal& refusal) = 0;
};

}  // namespace almanac::consensus::raft
