// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells everything that waits inside a client that the client closes.
//
// Layer: client.
#pragma once

#include <atomic>
#include <mutex>

#include "base/clock.h"
#include "base/os/waiting.h"

namespace almanac::client {

/// Thread-safe. Once closed, closed for ever.
class CloseSignal {
 public:
  [[nodiscard]] bool is_closed() const { return is_closed_.load(std::memory_order_acquire); }

  void Close() {
    {
      const std::lock_guard lock(mutex_);
      is_closed_.store(true, std::memory_order_release);
    }
    changed_.NotifyAll();
  }

  /// Pauses until `until`; false as soon as the client closes.
  [[nodiscard]] bool PauseUntil(Deadline until) {
    std::unique_lock lock(mutex_);
    return !changed_.WaitUntil(lock, until, [this] { return is_closed(); });
  }

 private:
  std::mutex mutex_;
  Condition changed_;
  std::atomic<bool> is_closed_{false};
};

}  // namespace almanac::client
