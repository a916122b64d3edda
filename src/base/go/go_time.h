// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Times as Go's JSON writes and reads them.
//
// Layer: base.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"

namespace almanac {

/// RFC 3339 in UTC with as many decimals of a second as are needed: "2026-01-02T03:04:05Z",
/// "2026-01-02T03:04:05.12Z".
[[nodiscard]] std::string FormatGoTime(WallTime time);
/// The time `nanos` after `start`, which may lie beyond what WallTime holds.
[[nodiscard]] std::string FormatGoTimeAfter(WallTime start, std::int64_t nanos);

/// What Go writes for a time that isn't set.
inline constexpr const char* kGoZeroTime = "0001-01-01T00:00:00Z";

/// Reads RFC 3339; nothing for the time that isn't set. What lies outside of 64-bit nanoseconds
/// becomes the nearest time inside. kInvalid for any other text.
[[nodiscard]] Result<std::optional<WallTime>> ParseGoTime(std::string_view text);

}  // namespace almanac
