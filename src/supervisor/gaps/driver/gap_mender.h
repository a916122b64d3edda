// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Closes the gaps that failures leave in replicas and in the results of continuous queries
// (model/conditions/gaps.h). The recorder, the filler and the recomputer each have a thread, so
// that a long repair delays no record of a DELETE.
//
// Layer: supervisor/gaps/driver.
#pragma once

#include <utility>
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "supervisor/gaps/driver/recorder.h"
#include "supervisor/gaps/environment.h"
#include "supervisor/gaps/fills/filler.h"

namespace almanac::supervisor::gaps {

/// Thread-safe.
class GapMender {
 public:
  explicit GapMender(GapEnvironment environment) : env_(std::move(environment)) {}
  ~GapMender() { Stop(); }
  GapMender(const GapMender&) = delete;
  GapMender& operator=(const GapMender&) = delete;

  /// Call it a few times a second. It never blocks.
  void Tick();
  /// Returns when no call is running. End the term first.
  void Stop() {
    pool_.Stop();
    fills_.Stop();
  }

 private:
  const GapEnvironment env_;
  Recorder recorder_{env_};  ///< Confined to `record_`.
  CatalogCache catalog_;     ///< Confined to `recompute_`.
  WorkerPool fills_{"fill", kFillsAtOnce, 4096};
  WorkerPool pool_{"gaps", 3, 3};
  PeriodicTask record_{pool_, env_.clock};
  PeriodicTask fill_{pool_, env_.clock};
  PeriodicTask recompute_{pool_, env_.clock};
};

}  // namespace almanac::supervisor::gaps
