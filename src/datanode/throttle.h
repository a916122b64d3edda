// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A rate limit that several threads share.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <mutex>
#include <stop_token>

#include "base/clock.h"
#include "base/error.h"

namespace almanac::datanode {

/// Waits for `span`. kClosed soon after `stop` is triggered.
[[nodiscard]] Status PauseUnlessStopped(const Clock& clock, Duration span,
                                        const std::stop_token& stop);

/// Thread-safe.
class Throttle {
 public:
  /// A rate of 0 is unlimited.
  Throttle(const Clock& clock, std::uint64_t units_per_second)
      : clock_(clock), units_per_second_(units_per_second) {}

  /// Books `units` and returns how long the caller must wait before it uses them.
  [[nodiscard]] Duration Book(std::uint64_t units);
  /// Books and waits.
  [[nodiscard]] Status Take(std::uint64_t units, const std::stop_token& stop) {
    return PauseUnlessStopped(clock_, Book(units), stop);
  }
  [[nodiscard]] std::uint64_t units_per_second() const { return units_per_second_; }

 private:
  const Clock& clock_;
  const std::uint64_t units_per_second_;
  std::mutex mutex_;
  Instant paid_until_ = Instant::min();  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
