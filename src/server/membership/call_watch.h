// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells a server with an empty directory whether it is new, or a member that lost its state.
//
// Layer: server/membership. Pure: no clock, no peers.
#pragma once

#include "base/clock.h"

namespace almanac::server {

/// Whether a server may be treated as up, and why not.
enum class Standing {
  kListening,   ///< Empty and just started: a cluster may be about to call it.
  kCalled,      ///< Empty, and a cluster expects a member here.
  kSeeking,     ///< Empty, and its join list may lead to a cluster.
  kCatchingUp,  ///< Enlisted, but not a voter yet.
  kSuperseded,  ///< Runs on a directory whose Raft identity was replaced.
  kSettled,     ///< A member, or a server that no cluster expects.
};

/// What a server with an empty directory has learned from its join list.
enum class JoinList {
  kUnasked,
  kHasCluster,
  kUndecided,     ///< A listed server may hold a cluster's state, or one is about to be founded.
  kHasNoCluster,  ///< Every listed server is empty or has not been started.
};

/// Members dial every peer on record at least once per election timeout, so an empty server that is
/// not dialled for a few of them is new. Thread-compatible.
class CallWatch {
 public:
  explicit CallWatch(Duration window) : window_(window) {}

  /// The server can be called from `now` on.
  void Begin(Instant now) { listens_until_ = now + window_; }
  /// Earlier calls were for a membership that has ended.
  void Forget() { *this = CallWatch(window_); }

  /// A call that has not proved the secret counts only while it is repeated. So an outsider cannot
  /// block the server permanently, but a member with a wrong secret still halts a rolling restart.
  void Hear(bool has_proved_secret, Instant now) {
    is_called_ = is_called_ || has_proved_secret;
    suspects_until_ = now + window_;
  }

  [[nodiscard]] bool has_proof() const { return is_called_; }
  [[nodiscard]] Standing standing(Instant now) const {
    if (is_called_ || now < suspects_until_) return Standing::kCalled;
    return now < listens_until_ ? Standing::kListening : Standing::kSettled;
  }

 private:
  Duration window_;
  Instant listens_until_{};
  Instant suspects_until_{};
  bool is_called_ = false;
};

}  // namespace almanac::server
