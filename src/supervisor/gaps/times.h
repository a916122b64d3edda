// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Times in the record of gaps, which are Unix nanoseconds.
//
// Layer: supervisor/gaps. Pure.
#pragma once

#include <chrono>
#include <string>

#include "base/clock.h"
#include "base/go/go_time.h"
#include "model/shard_group.h"

namespace almanac::supervisor::gaps {

using model::UnixNanos;

inline constexpr UnixNanos kSecond = 1'000'000'000;
inline constexpr UnixNanos kMinute = 60 * kSecond;
inline constexpr UnixNanos kHour = 60 * kMinute;
inline constexpr UnixNanos kDay = 24 * kHour;

struct Range {
  UnixNanos from = 0;
  UnixNanos until = 0;  ///< Exclusive.

  [[nodiscard]] bool empty() const { return from >= until; }

  friend bool operator==(const Range&, const Range&) = default;
};

[[nodiscard]] inline std::string Describe(Range range) {
  return "from " + FormatGoTime(WallTime{range.from}) + " until " +
         FormatGoTime(WallTime{range.until});
}

}  // namespace almanac::supervisor::gaps
