// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether an address gives no answer at all. A reset is an answer.
//
// Layer: gateway.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>

#include "base/os/socket.h"

namespace almanac::gateway {

inline constexpr std::chrono::milliseconds kBetweenProbeSteps{200};

/// It counts attempts and not time, so a pause of this process proves nothing. Thread-compatible.
class SilenceProbe {
 public:
  explicit SilenceProbe(const SocketAddress& address) : address_(address) {}

  /// Looks for an answer, and returns whether it has begun another attempt to connect. Call it
  /// every kBetweenProbeSteps. Never blocks.
  bool Step();
  [[nodiscard]] bool is_silent() const { return is_silent_; }

 private:
  void Rest();

  SocketAddress address_;
  std::deque<UniqueFd> attempts_;  ///< Unanswered so far; the oldest is first.
  std::size_t resting_steps_ = 0;
  bool is_silent_ = false;
};

}  // namespace almanac::gateway
