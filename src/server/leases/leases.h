// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Leases as the leader gives them: by entries where something changes, from memory where nothing
// does.
//
// Layer: server/leases. A refusal, and a renewal in the first half of a lease, cost no log entry
// (contracts 27).
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "model/lease.h"
#include "store/store.h"

namespace almanac::server {

/// The lease as it stands, and whether the caller has it.
struct LeaseAnswer {
  bool is_granted = false;
  model::Lease lease;
};

/// Thread-safe; never blocks. What is answered from memory is what was replicated: a member that
/// leads no longer without knowing it can't make anybody a holder.
class Leases {
 public:
  using Done = std::function<void(Result<LeaseAnswer>)>;

  /// `duration`: how long a grant lasts, more than 0. `store` outlives this.
  /// So does `clock`.
  Leases(store::Store& store, Duration duration, const Clock& clock)
      : store_(store), duration_(duration), clock_(clock) {}

  /// `done` runs once, on any thread. kNotLeader, kUnavailable: ask the leader; kInvalid: the name;
  /// kExhausted: too many leases are held.
  void Acquire(std::string name, NodeId owner, Done done);

  /// Call it a few times a second, from one thread.
  void Tick();
  /// For how long continuous queries have existed under this leader, and no data node has asked for
  /// their lease. Zero on a follower.
  [[nodiscard]] Duration querier_silence() const;

 private:
  /// By an entry of the log.
  void Order(std::string name, NodeId owner, Done done);

  store::Store& store_;
  const Duration duration_;
  const Clock& clock_;
  /// Instant::max() while no request is expected.
  std::atomic<Instant> querier_silent_since_{Instant::max()};
  Instant next_tick_ = Instant::min();  ///< Confined to Tick().
};

}  // namespace almanac::server
