// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A task that a frequent tick starts on a pool, and that never runs twice at once.
//
// Layer: base.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <utility>

#include "base/clock.h"
#include "base/os/thread.h"

namespace almanac {

/// Stop the pool before this is destroyed. Thread-safe; never blocks.
class PeriodicTask {
 public:
  PeriodicTask(WorkerPool& pool, const Clock& clock) : pool_(pool), clock_(clock) {}

  /// Whether a run is queued or running.
  [[nodiscard]] bool is_running() const { return due_at_.load() == kRunning; }
  /// Whether the last run, and the pause after it, have ended.
  [[nodiscard]] bool IsDue() const { return clock_.Now() >= due_at_.load(); }

  /// Starts a run, even before it is due, unless one is running. `run` returns the pause after it.
  void Start(std::function<Duration()> run) {
    if (due_at_.exchange(kRunning) == kRunning) return;
    const bool is_submitted = pool_.Submit([this, run = std::move(run)] {
      const Duration pause = run();
      due_at_ = clock_.Now() + pause;
    });
    if (!is_submitted) due_at_ = clock_.Now() + kPauseAfterRefusal;
  }

 private:
  static constexpr Instant kRunning = Instant::max();
  static constexpr std::chrono::seconds kPauseAfterRefusal{1};

  WorkerPool& pool_;
  const Clock& clock_;
  std::atomic<Instant> due_at_{Instant::min()};
};

}  // namespace almanac
