// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// On the leader, records that a data node has gone down or returned, and that the leader is new.
// It also commits what process_events.h plans, and the nodes' free space.
//
// Layer: supervisor.
#pragma once

#include <atomic>

#include "base/clock.h"
#include "base/os/thread.h"
#include "store/leader_term.h"
#include "store/store.h"
#include "supervisor/census/census.h"

namespace almanac::supervisor {

/// The arguments must outlive it, and the pool must be stopped before it is destroyed.
class Observer {
 public:
  Observer(store::Store& store, store::TermWatch& terms, const Census& census, WorkerPool& pool,
           const Clock& clock)
      : store_(store), terms_(terms), census_(census), pool_(pool), clock_(clock) {}

  /// Never blocks. Confined to one thread.
  void Tick();

 private:
  store::Store& store_;
  store::TermWatch& terms_;
  const Census& census_;
  WorkerPool& pool_;
  const Clock& clock_;
  std::atomic<Instant> due_at_{Instant::min()};  ///< Instant::max() while it commits.
};

}  // namespace almanac::supervisor
