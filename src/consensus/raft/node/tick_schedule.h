// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When the core gets its ticks, and for which of them the raft loop wakes.
//
// Layer: consensus/raft/node. Pure: no clock, no timer.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "consensus/raft/raft_core.h"

namespace almanac::consensus::raft {

/// Waking is most of what an idle member costs, and most ticks only count. Those are deferred: made
/// when the loop is awake anyway, before the core hears of anything that came after them. So the
/// core sees what it would see if each were made on time. See decision 0028.
///
/// Confined to the raft loop.
class TickSchedule {
 public:
  /// Ticks made up for after a stall, beside the deferred ones. More would let time fly for a
  /// member that heard nothing meanwhile.
  static constexpr std::uint32_t kCatchUpMax = 2;
  /// Enough to sleep from one heartbeat to the next. They pass in a stall as well, so no more.
  static constexpr std::uint32_t kDeferredMax = kHeartbeatTicks + 1;

  TickSchedule(Duration election_timeout, Instant now)
      : interval_(election_timeout / kElectionTicks), next_(now + interval_) {}

  /// At the end of each turn, with RaftCore::quiet_ticks(): when the loop has to wake at the
  /// latest.
  [[nodiscard]] Instant Defer(std::uint32_t quiet_ticks) {
    deferred_ = std::min(quiet_ticks, kDeferredMax);
    return next_ + deferred_ * interval_;
  }
  /// How many to make before a peer is heard. Never one that acts: what has waited through a stall
  /// may be the heartbeat that makes an election needless.
  [[nodiscard]] std::uint32_t TakeDeferred(Instant now) { return Take(deferred_, now); }
  /// How many to make once peers are heard.
  [[nodiscard]] std::uint32_t TakeDue(Instant now) {
    const std::uint32_t count = Take(deferred_ + kCatchUpMax, now);
    if (next_ <= now) next_ = now + interval_;
    return count;
  }

 private:
  std::uint32_t Take(std::uint32_t most, Instant now) {
    std::uint32_t count = 0;
    for (; count < most && next_ <= now; ++count) next_ += interval_;
    deferred_ -= std::min(deferred_, count);
    return count;
  }

  const Duration interval_;
  Instant next_;                ///< Of the first tick that is not made yet.
  std::uint32_t deferred_ = 0;  ///< So many from that one on.
};

}  // namespace almanac::consensus::raft
