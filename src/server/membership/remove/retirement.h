// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How a node that was removed learns of it, and wipes itself (contracts 19).
//
// Layer: server/membership. Nobody who tells it is believed, neither a caller nor a peer that
// refuses it: it asks the members that it knows, and goes only when their leader confirms.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "server/membership/member.h"
#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::server {

/// Everything around it, borrowed.
struct RetirementEnvironment {
  store::Store& store;
  Member& member;
  PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
};

/// Thread-safe. Retire() blocks: for worker threads.
class Retirement {
 public:
  explicit Retirement(const RetirementEnvironment& environment);

  /// Wipes this node if the cluster confirms that it is no member any more. Ok also where that has
  /// happened before, and where there was never anything. kExists: still a member, or nobody could
  /// say otherwise; nothing has changed. Other errors: the wipe failed; may be repeated.
  [[nodiscard]] Status Retire();

  /// Becomes a learner as `request` says. A member of that group that was removed a moment ago, or
  /// taken out before it could vote, and has not heard of it, asks, and retires first: adding it
  /// again takes one command. If no member that it knows can confirm the removal, it keeps its
  /// state, and the error names the remedy.
  [[nodiscard]] Status Enlist(const EnlistRequest& request);

  /// A peer refuses this node at the handshake. `as_removed`: because it was removed. Never blocks.
  void OnRefused(RaftId peer, bool as_removed, const std::string& reason);

  /// A few times a second; never blocks. Asks by itself at a sign that this node is out: a refusal,
  /// a configuration without it, or for a while no leader, or no vote (a join that was cut off).
  void Tick();

 private:
  [[nodiscard]] Status Confirm(const NodeIdentity& self, Deadline deadline);
  /// Repeats Confirm() until a leader responds, for a few seconds.
  [[nodiscard]] Status AwaitVerdict(const NodeIdentity& self);
  [[nodiscard]] bool HasSign(Instant now);
  void RetireByItself();

  store::Store& store_;
  Member& member_;
  PeerApi& peers_;
  WorkerPool& pool_;
  const Clock& clock_;
  std::atomic<std::size_t> turn_{0};  ///< Each round of questions begins with another member.

  std::mutex mutex_;   ///< Leaf: guards what follows.
  RaftId refused_as_;  ///< This node's id when a peer said that it was removed; 0: none did.
  Instant leader_seen_{};
  Instant next_attempt_{};
  Duration pause_{};  ///< Before the next attempt: grows while nobody confirms.
  bool is_running_ = false;
  struct Complaint {
    std::string reason;
    Instant next_line{};  ///< Of the log: not before.
    Instant last{};       ///< When the peer refused last.
  };
  std::map<RaftId, Complaint> complaints_;
};

}  // namespace almanac::server
