// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a member counts for metrics and health, beside its status. Outlives the member, so that
// counters go on when a node leaves its group and joins another.
//
// Layer: consensus. Written on the raft loop, read anywhere.
#pragma once

#include "base/counters.h"

namespace almanac::consensus {

struct Measurements {
  DurationHistogram log_sync;  ///< A write to the log that has to be durable: write and fsync.
  Counter log_sync_failures;
  Counter snapshots_taken;
  Counter snapshots_failed;
  Counter snapshots_sent;
  Counter snapshots_unsent;  ///< Sending was given up.
  Counter snapshots_received;
  Gauge snapshot_bytes;       ///< The newest one.
  Gauge is_snapshot_failing;  ///< 1: the last attempt to take one failed.
  /// When the Raft loop must next finish a turn, in ticks of the steady clock; 0 without a loop.
  Gauge next_turn;

  /// Whether the Raft loop is overdue by more than a busy machine explains, whatever blocks it.
  [[nodiscard]] bool IsLoopStalled(Instant now) const {
    const Duration due(static_cast<Duration::rep>(next_turn.value()));
    return due != Duration::zero() && now.time_since_epoch() > due + std::chrono::seconds(3);
  }
};

}  // namespace almanac::consensus
