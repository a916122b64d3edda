// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/throttle.h"

#include <algorithm>
#include <chrono>

#include "base/os/waiting.h"

namespace almanac::datanode {
namespace {

constexpr Duration kStopCheckInterval = std::chrono::milliseconds(50);
/// Up to this much idle time is credited to the next booking, so that the time a caller spends on
/// its work counts towards its wait.
constexpr Duration kThrottleCredit = std::chrono::milliseconds(250);

}  // namespace

Status PauseUnlessStopped(const Clock& clock, Duration span, const std::stop_token& stop) {
  for (; !stop.stop_requested(); span -= kStopCheckInterval) {
    if (span <= Duration::zero()) return {};
    SleepFor(clock, std::min(span, kStopCheckInterval));
  }
  return Fail(ErrorCode::kClosed, "stopped");
}

Duration Throttle::Book(std::uint64_t units) {
  if (units_per_second_ == 0) return Duration::zero();
  const std::chrono::duration<double> cost(static_cast<double>(units) /
                                           static_cast<double>(units_per_second_));
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  paid_until_ = std::max(paid_until_, now - kThrottleCredit) + std::chrono::round<Duration>(cost);
  return std::max(paid_until_ - now, Duration::zero());
}

}  // namespace almanac::datanode
