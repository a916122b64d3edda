// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Scales the deadlines that only detect a hang (docs/internals/testing.md#deadlines).
//
// Layer: testing.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "base/clock.h"

namespace almanac {

/// Multiplies `time` by ALMANAC_PATIENCE. Do not use it for a time that the product promises.
[[nodiscard]] inline Duration Patiently(Duration time) {
  const char* text = ::secure_getenv("ALMANAC_PATIENCE");
  const double factor = text == nullptr ? 1 : std::max(1.0, std::strtod(text, nullptr));
  return std::chrono::duration_cast<Duration>(time * factor);
}

}  // namespace almanac
