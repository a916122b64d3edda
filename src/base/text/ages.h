// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Rough lengths of time in messages.
//
// Layer: base.
#pragma once

#include <cstdint>
#include <string>

#include "base/text/quantities.h"

namespace almanac {

/// "90 seconds", "5 minutes", "3 hours" or "2 days"; rounded down.
[[nodiscard]] inline std::string FormatAge(std::uint64_t whole_seconds) {
  const std::uint64_t whole_minutes = whole_seconds / 60;
  const std::uint64_t whole_hours = whole_minutes / 60;
  if (whole_minutes < 2) return FormatCount(whole_seconds, "second");
  if (whole_hours < 2) return FormatCount(whole_minutes, "minute");
  return whole_hours < 48 ? FormatCount(whole_hours, "hour") : FormatCount(whole_hours / 24, "day");
}

}  // namespace almanac
