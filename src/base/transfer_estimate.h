// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rate of a transfer and the time that it still needs, for backups and shard jobs.
//
// Layer: base. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/clock.h"

namespace almanac {

struct TransferEstimate {
  std::uint64_t bytes_per_second = 0;
  std::chrono::seconds time_left{};
};

/// Assumes that the remaining bytes arrive as fast as the `done` bytes did. `done` is not 0.
[[nodiscard]] inline TransferEstimate EstimateTransfer(std::uint64_t done, Duration elapsed,
                                                       double bytes_left) {
  using Seconds = std::chrono::duration<double>;
  const double rate =
      static_cast<double>(done) / std::max<Seconds>(elapsed, std::chrono::milliseconds(1)).count();
  const auto left = std::min<Seconds>(Seconds(bytes_left / rate), std::chrono::hours(9999));
  return {static_cast<std::uint64_t>(rate), std::chrono::ceil<std::chrono::seconds>(left)};
}

}  // namespace almanac
