// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_time.h"

#include <chrono>
#include <cstdint>
#include <limits>

#include <fmt/format.h>

namespace almanac {
namespace {

constexpr std::int64_t kNanosPerSecond = 1'000'000'000;

/// Takes a text apart from left to right; once something did not fit it stays failed.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : rest_(text) {}

  /// Exactly so many digits, of a value from `low` to `high`.
  int Number(std::size_t digits, int low, int high) {
    if (rest_.size() < digits) failed_ = true;
    int value = 0;
    for (std::size_t i = 0; i < digits && !failed_; ++i) {
      if (rest_[i] < '0' || rest_[i] > '9') failed_ = true;
      value = value * 10 + (rest_[i] - '0');
    }
    if (!failed_) rest_.remove_prefix(digits);
    if (value < low || value > high) failed_ = true;
    return value;
  }
  void Literal(char c) {
    if (!Take(c)) failed_ = true;
  }
  bool Take(char c) {
    if (rest_.empty() || rest_.front() != c) return false;
    rest_.remove_prefix(1);
    return true;
  }
  /// ".123456789", of which nine digits count; 0 without a point.
  std::int64_t Fraction() {
    if (!Take('.')) return 0;
    std::int64_t nanos = 0;
    std::int64_t unit = kNanosPerSecond / 10;
    std::size_t digits = 0;
    for (; digits < rest_.size() && rest_[digits] >= '0' && rest_[digits] <= '9'; ++digits) {
      nanos += unit * (rest_[digits] - '0');
      unit /= 10;
    }
    rest_.remove_prefix(digits);
    if (digits == 0) failed_ = true;
    return nanos;
  }
  /// Seconds east of Greenwich: "Z" or "+01:00".
  std::int64_t Offset() {
    if (Take('Z')) return 0;
    const bool is_west = Take('-');
    if (!is_west) Literal('+');
    const int hours = Number(2, 0, 23);
    Literal(':');
    const int minutes = Number(2, 0, 59);
    const std::int64_t seconds = hours * 3600LL + minutes * 60LL;
    return is_west ? -seconds : seconds;
  }
  [[nodiscard]] bool is_done() const { return !failed_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

WallTime Clamped(std::int64_t seconds, std::int64_t nanos) {
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  // One second of room at both ends: no sum of the two can leave the range.
  if (seconds >= kMax / kNanosPerSecond) return WallTime{kMax};
  if (seconds <= -(kMax / kNanosPerSecond)) {
    return WallTime{std::numeric_limits<std::int64_t>::min()};
  }
  return WallTime{seconds * kNanosPerSecond + nanos};
}

}  // namespace

std::string FormatGoTime(WallTime time) { return FormatGoTimeAfter(time, 0); }

std::string FormatGoTimeAfter(WallTime start, std::int64_t after) {
  using std::chrono::seconds;
  // In seconds from here on: at the ends of the range a whole day or second doesn't fit
  // nanoseconds.
  std::int64_t nanos = start.unix_nanos % kNanosPerSecond + after % kNanosPerSecond;
  std::int64_t whole = start.unix_nanos / kNanosPerSecond + after / kNanosPerSecond;
  whole += nanos / kNanosPerSecond;
  nanos %= kNanosPerSecond;
  if (nanos < 0) {
    nanos += kNanosPerSecond;
    --whole;
  }
  const std::chrono::sys_seconds point{seconds(whole)};
  const auto day = std::chrono::floor<std::chrono::days>(point);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss<seconds> clock(point - day);
  std::string out =
      fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}", static_cast<int>(date.year()),
                  static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                  clock.hours().count(), clock.minutes().count(), clock.seconds().count());
  if (nanos != 0) {
    out += fmt::format(".{:09}", nanos);
    out.resize(out.find_last_not_of('0') + 1);
  }
  return out + "Z";
}

Result<std::optional<WallTime>> ParseGoTime(std::string_view text) {
  if (text == kGoZeroTime) return std::nullopt;
  Scanner scan(text);
  const int year = scan.Number(4, 0, 9999);
  scan.Literal('-');
  const int month = scan.Number(2, 1, 12);
  scan.Literal('-');
  const int day = scan.Number(2, 1, 31);
  scan.Literal('T');
  const int hour = scan.Number(2, 0, 23);
  scan.Literal(':');
  const int minute = scan.Number(2, 0, 59);
  scan.Literal(':');
  const int second = scan.Number(2, 0, 59);
  const std::int64_t nanos = scan.Fraction();
  const std::int64_t offset = scan.Offset();
  const std::chrono::year_month_day date{std::chrono::year(year),
                                         std::chrono::month(static_cast<unsigned>(month)),
                                         std::chrono::day(static_cast<unsigned>(day))};
  if (!scan.is_done() || !date.ok()) {
    return Fail(ErrorCode::kInvalid, "\"" + std::string(text) + "\" is not an RFC 3339 time");
  }
  const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  return Clamped(days * 86400 + hour * 3600LL + minute * 60LL + second - offset, nanos);
}

}  // namespace almanac
