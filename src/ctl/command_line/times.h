// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the times and durations of all flags.
//
// Layer: ctl. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "base/clock.h"

namespace almanac::ctl {

/// The advice after a value that ParseFlagTime() has refused.
inline constexpr std::string_view kTimeFormatAdvice =
    "write it as 2026-12-28, \"2026-12-28 10:00\" (UTC), in RFC 3339, or as an age such as 7d or "
    "\"now()-1h\"";

/// Reads Go's durations, and also the units `u`, `d` (24 hours) and `w` (7 days), as in "1d12h".
[[nodiscard]] std::optional<Duration> ParseFlagDuration(std::string_view text);

/// Reads a duration as ParseFlagDuration() does, or INF, which is zero. Refuses durations that a
/// retention policy cannot have.
[[nodiscard]] std::optional<Duration> ParseFlagRetention(std::string_view text);

/// Reads InfluxQL's time since 1970, such as "1796086800000ms": one number with a unit from `s` to
/// `ns`, which amounts to at least 10^9 seconds.
[[nodiscard]] std::optional<WallTime> ParseEpochTime(std::string_view text);

/// Reads one of these forms:
/// - a date, optionally with a time of day and a zone; the default zone is UTC;
/// - a time that ParseEpochTime() accepts;
/// - any other duration without a sign, which counts back from `now`;
/// - `now()` or `now`, in upper or lower case, plus or minus any number of durations.
/// A bare number is refused, because its unit is unknown. A time outside the range of WallTime
/// becomes the nearest one inside.
[[nodiscard]] std::optional<WallTime> ParseFlagTime(std::string_view text, WallTime now);

}  // namespace almanac::ctl
