// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/date.h"

#include <algorithm>
#include <string>

#include "base/go/go_time.h"
#include "base/numbers.h"

namespace almanac::http {

std::optional<Duration> DateOffset(const Headers& headers, WallTime now) {
  constexpr std::string_view kMonthNames = "JanFebMarAprMayJunJulAugSepOctNovDec";
  constexpr Duration kCentury = std::chrono::years(100);
  const std::string text(headers.Get("Date").value_or(""));
  if (text.size() != 29 || !text.ends_with(" GMT")) return std::nullopt;
  const std::size_t found = kMonthNames.find(text.substr(8, 3));
  if (found == std::string_view::npos || found % 3 != 0) return std::nullopt;
  const std::size_t month = found / 3 + 1;
  // The header drops the fraction, so the middle of its second is the best estimate.
  const std::optional<WallTime> time =
      ParseGoTime(text.substr(12, 4) + (month < 10 ? "-0" : "-") + std::to_string(month) + "-" +
                  text.substr(5, 2) + "T" + text.substr(17, 8) + ".5Z")
          .value_or(std::nullopt);
  if (!time) return std::nullopt;
  return std::clamp(Duration(ClampedSum(time->unix_nanos, -now.unix_nanos)), -kCentury, kCentury);
}

}  // namespace almanac::http
