// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Records on the leader what each copy may lack, and which shards are lost. It is the only
// component that commits those records; supervisor/losses infers them.
//
// Layer: supervisor/ledger.
#pragma once

#include "base/clock.h"
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "supervisor/census/census.h"
#include "supervisor/jobs/job_store.h"

namespace almanac::supervisor {

/// Thread-safe.
class Ledger {
 public:
  /// The references outlive it. However long an update takes, the next one follows within
  /// `pause_max`, or within a second.
  Ledger(JobStore& store, const Census& census, const Clock& clock, Duration pause_max)
      : store_(store), census_(census), clock_(clock), pause_max_(pause_max) {}
  ~Ledger() { Stop(); }
  Ledger(const Ledger&) = delete;
  Ledger& operator=(const Ledger&) = delete;

  /// Records each new report, because a shard that is lost before it is noted goes unnoticed. Call
  /// it a few times a second. It never blocks.
  void Tick();
  /// Records the present report, and blocks until that is done.
  void Flush() { static_cast<void>(Update(/*needs_new_tally=*/false)); }
  /// Records what a probe of a node has shown. Blocks, and returns whether it has succeeded.
  [[nodiscard]] bool Record(const model::Command& command);
  /// Returns when no call is running.
  void Stop() { pool_.Stop(); }

 private:
  /// Returns the pause before the next call with `needs_new_tally`.
  [[nodiscard]] Duration Update(bool needs_new_tally);

  JobStore& store_;
  const Census& census_;
  const Clock& clock_;
  const Duration pause_max_;
  WorkerPool pool_{"ledger", 1, 1};
  PeriodicTask update_{pool_, clock_};
};

}  // namespace almanac::supervisor
