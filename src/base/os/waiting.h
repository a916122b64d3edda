// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Threads waiting for each other. A std::mutex will do where nothing waits under it.
//
// Layer: base.
#pragma once

#include <condition_variable>
#include <mutex>

#include "base/clock.h"
#include "base/os/scheduler.h"

namespace almanac {

/// A condition variable. Thread-safe.
class Condition {
 public:
  template <typename Holds>
  void Wait(std::unique_lock<std::mutex>& lock, Holds holds) {
    while (!holds()) WaitOnce(lock, Deadline::max());
  }
  /// Whether `holds` does, at the latest at `until`.
  template <typename Holds>
  [[nodiscard]] bool WaitUntil(std::unique_lock<std::mutex>& lock, Deadline until, Holds holds) {
    while (!holds()) {
      if (!WaitOnce(lock, until)) return holds();
    }
    return true;
  }
  void NotifyAll();
  void NotifyOne();

 private:
  /// False: `until` has passed.
  bool WaitOnce(std::unique_lock<std::mutex>& lock, Deadline until);

  std::condition_variable machine_;
};

/// A mutex that may be held while its holder waits for something else. Lockable.
class WaitableMutex {
 public:
  void lock();
  [[nodiscard]] bool try_lock();
  void unlock();

 private:
  std::mutex mutex_;
  Condition freed_;
  bool is_held_ = false;  ///< Guarded by mutex_.
};

/// For `span`, by `clock` where a scheduler runs things; the machine sleeps by its own.
void SleepFor(const Clock& clock, Duration span);

}  // namespace almanac
