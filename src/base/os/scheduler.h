// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whose threads run and wait: the machine's, or those of a world in which time is a number.
//
// Layer: base. For thread.h and waiting.h, through which everything of ours starts threads and
// waits; nobody else calls it.
#pragma once

#include <cstdint>
#include <functional>

#include "base/clock.h"

namespace almanac {

/// Runs threads and their waits in place of the machine. One OS thread for all of them: a thread
/// goes on until it waits or ends.
class Scheduler {
 public:
  using ThreadId = std::uint64_t;

  virtual ~Scheduler() = default;
  /// `body` runs soon, not inside this call.
  [[nodiscard]] virtual ThreadId Start(std::function<void()> body) = 0;
  /// Returns when that thread has ended.
  virtual void Join(ThreadId thread) = 0;
  [[nodiscard]] virtual bool IsCurrent(ThreadId thread) const = 0;
  /// The calling thread goes on when somebody wakes `place`, or at `until`.
  /// False: that has come first.
  [[nodiscard]] virtual bool Wait(const void* place, Deadline until) = 0;
  virtual void WakeAll(const void* place) = 0;

  /// Null: the machine's threads.
  [[nodiscard]] static Scheduler* Current();
};

/// While it lives, what the calling OS thread starts and waits for is `scheduler`'s.
class ScopedScheduler {
 public:
  explicit ScopedScheduler(Scheduler& scheduler);
  ~ScopedScheduler();
  ScopedScheduler(const ScopedScheduler&) = delete;
  ScopedScheduler& operator=(const ScopedScheduler&) = delete;
};

}  // namespace almanac
