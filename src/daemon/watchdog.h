// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Feeds systemd's watchdog (WatchdogSec=), which restarts a server that stops feeding it.
//
// Layer: apps.
#pragma once

#include <charconv>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include <unistd.h>

#include "base/clock.h"
#include "base/os/service_manager.h"

namespace almanac::apps {

/// Thread-compatible. Borrows the manager.
class Watchdog {
 public:
  /// Takes the values of WATCHDOG_USEC and WATCHDOG_PID. Does nothing if the first is unset or the
  /// second names another process.
  Watchdog(const ServiceManager& manager, std::string_view timeout_micros, std::string_view pid)
      : manager_(manager) {
    if (!pid.empty() && pid != std::to_string(::getpid())) return;
    std::int64_t micros = 0;
    std::from_chars(timeout_micros.begin(), timeout_micros.end(), micros);
    interval_ = std::chrono::microseconds(micros / 4);
  }

  /// Call it several times a second while the server makes progress.
  void Feed(Instant now) {
    if (interval_.count() <= 0) return;
    if (std::chrono::floor<std::chrono::microseconds>(now - fed_at_) < interval_) return;
    if (manager_.Tell("WATCHDOG=1")) fed_at_ = now;
  }

 private:
  const ServiceManager& manager_;
  std::chrono::microseconds interval_{0};
  Instant fed_at_{};
};

}  // namespace almanac::apps
