// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/times.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "base/text/ascii.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kDecimalCharacters = "0123456789.";
/// As a time, this is in September 2001. As an age, it is more than 31 years.
constexpr std::chrono::seconds kEpochTimeMin{1'000'000'000};

/// Removes the first `count` characters from `text`, or all if it has fewer, and returns them.
std::string_view TakeFront(std::string_view& text, std::size_t count) {
  const std::string_view front = text.substr(0, count);
  text.remove_prefix(front.size());
  return front;
}

bool SkipFront(std::string_view& text, std::string_view prefix) {
  return EqualsIgnoreCase(text.substr(0, prefix.size()), prefix) &&
         !TakeFront(text, prefix.size()).empty();
}

void SkipFrontSpaces(std::string_view& text) { TakeFront(text, text.find_first_not_of(' ')); }

/// Reads pairs of a number and a unit, without a sign.
std::optional<Duration> ParseDurationTerms(std::string_view text) {
  std::int64_t total = 0;
  do {
    std::string term(TakeFront(text, text.find_first_not_of(kDecimalCharacters)));
    const std::string_view unit = TakeFront(text, text.find_first_of(kDecimalCharacters));
    if (term.empty() || unit.empty()) return std::nullopt;
    const std::int64_t factor = unit == "d" ? 24 : unit == "w" ? 7 * 24 : 1;
    term += factor == 1 ? unit : "h";
    if (unit == "u" || unit == "µ") term += "s";
    const Result<Duration> parsed = ParseGoDuration(term);
    std::int64_t nanos = 0;
    if (!parsed || __builtin_mul_overflow(parsed->count(), factor, &nanos) ||
        __builtin_add_overflow(total, nanos, &total)) {
      return std::nullopt;
    }
  } while (!text.empty());
  return Duration(total);
}

/// Returns the sum of the offsets that follow `now()`, such as "-1d-1h".
std::optional<Duration> ParseOffsetsAfterNow(std::string_view text) {
  std::int64_t total = 0;
  for (SkipFrontSpaces(text); !text.empty(); SkipFrontSpaces(text)) {
    const bool is_future = SkipFront(text, "+");
    if (!is_future && !SkipFront(text, "-")) return std::nullopt;
    SkipFrontSpaces(text);
    const auto length = ParseDurationTerms(TakeFront(text, text.find_first_of(" +-")));
    if (!length) return std::nullopt;
    const Duration offset = is_future ? *length : -*length;
    if (__builtin_add_overflow(total, offset.count(), &total)) return std::nullopt;
  }
  return Duration(total);
}

/// Rewrites a date and time in RFC 3339. ParseGoTime() checks the result.
std::string AsRfc3339(std::string_view text) {
  const std::string date(TakeFront(text, std::string_view("2026-12-28").size()));
  if (text.empty()) return date + "T00:00:00Z";
  if (!SkipFront(text, " ") && !SkipFront(text, "T")) return "";
  std::string clock(TakeFront(text, text.find_first_not_of("0123456789:.,")));
  if (clock.size() == std::string_view("10:00").size()) clock += ":00";
  std::ranges::replace(clock, ',', '.');  // `date -Ins` prints a comma.
  SkipFrontSpaces(text);
  std::string zone(text);
  if (zone.empty() || zone == "z" || zone == "UTC") zone = "Z";
  if (zone.size() == std::string_view("+01").size()) zone += "00";
  if (zone.size() == std::string_view("+0100").size()) zone.insert(3, 1, ':');
  return date + "T" + clock + zone;
}

}  // namespace

std::optional<Duration> ParseFlagDuration(std::string_view text) {
  if (const Result<Duration> plain = ParseGoDuration(text)) return *plain;
  const bool is_negative = SkipFront(text, "-");
  if (!is_negative) SkipFront(text, "+");
  const std::optional<Duration> length = ParseDurationTerms(text);
  return length && is_negative ? -*length : length;
}

std::optional<Duration> ParseFlagRetention(std::string_view text) {
  if (text == "INF" || text == "inf") return Duration::zero();
  const std::optional<Duration> duration = ParseFlagDuration(text);
  if (duration == Duration::zero() || duration >= std::chrono::hours(1)) return duration;
  return std::nullopt;
}

std::optional<WallTime> ParseEpochTime(std::string_view text) {
  const std::optional<Duration> length = ParseDurationTerms(text);
  if (!length || *length < kEpochTimeMin) return std::nullopt;
  // An age such as 36500d is a common way to select everything, so it stays an age.
  const std::string_view unit = text.substr(text.find_first_not_of(kDecimalCharacters));
  if (unit == "m" || unit.find_first_of("hdw0123456789") != unit.npos) return std::nullopt;
  return WallTime{length->count()};
}

std::optional<WallTime> ParseFlagTime(std::string_view text, WallTime now) {
  if (SkipFront(text, "now()") || SkipFront(text, "now")) {
    const std::optional<Duration> offset = ParseOffsetsAfterNow(text);
    if (!offset) return std::nullopt;
    return WallTime{ClampedSum(now.unix_nanos, offset->count())};
  }
  if (const auto since_1970 = ParseEpochTime(text)) return since_1970;
  if (const auto age = ParseDurationTerms(text)) {
    return WallTime{ClampedSum(now.unix_nanos, -age->count())};
  }
  const auto time = ParseGoTime(AsRfc3339(text));
  if (!time) return std::nullopt;
  // ParseGoTime() returns no time for the start of the year 1.
  return time->value_or(WallTime{INT64_MIN});
}

}  // namespace almanac::ctl
