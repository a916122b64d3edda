// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_duration.h"

#include <cstdint>
#include <limits>
#include <optional>

#include "base/text/hex.h"

namespace almanac {
namespace {

constexpr std::uint64_t kMagnitudeMax = 1ULL << 63;

/// As Go's package time quotes: what is no printable ASCII by its bytes.
std::string Quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || byte >= 0x80) {
      out += "\\x" + HexEncode(std::string_view(&c, 1));
      continue;
    }
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + "\"";
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

/// Nanoseconds of a unit, 0 for none.
std::uint64_t UnitNanos(std::string_view unit) {
  if (unit == "ns") return 1;
  if (unit == "us" || unit == "\u00b5s" || unit == "\u03bcs") return 1'000;
  if (unit == "ms") return 1'000'000;
  if (unit == "s") return 1'000'000'000;
  if (unit == "m") return 60ULL * 1'000'000'000;
  if (unit == "h") return 3600ULL * 1'000'000'000;
  return 0;
}

/// One decimal number with an optional fraction, off the front of `text`.
struct Number {
  std::uint64_t whole = 0;
  std::uint64_t fraction = 0;
  double scale = 1;
};

std::optional<Number> TakeNumber(std::string_view& text) {
  Number number;
  const std::size_t before = text.size();
  while (!text.empty() && IsDigit(text.front())) {
    const auto digit = static_cast<std::uint64_t>(text.front() - '0');
    if (number.whole > (kMagnitudeMax - digit) / 10) return std::nullopt;
    number.whole = number.whole * 10 + digit;
    text.remove_prefix(1);
  }
  bool any = text.size() != before;
  if (!text.empty() && text.front() == '.') {
    text.remove_prefix(1);
    while (!text.empty() && IsDigit(text.front())) {
      any = true;
      // Digits beyond what 63 bits hold do not change the result any more.
      if (number.fraction < kMagnitudeMax / 10 - 1) {
        number.fraction = number.fraction * 10 + static_cast<std::uint64_t>(text.front() - '0');
        number.scale *= 10;
      }
      text.remove_prefix(1);
    }
  }
  if (!any) return std::nullopt;
  return number;
}

std::string_view TakeUnit(std::string_view& text) {
  std::size_t n = 0;
  while (n < text.size() && text[n] != '.' && !IsDigit(text[n])) ++n;
  const std::string_view unit = text.substr(0, n);
  text.remove_prefix(n);
  return unit;
}

}  // namespace

Result<Duration> ParseGoDuration(std::string_view original) {
  const auto invalid = [&] {
    return Fail(ErrorCode::kInvalid, "time: invalid duration " + Quoted(original));
  };
  std::string_view text = original;
  bool negative = false;
  if (!text.empty() && (text.front() == '-' || text.front() == '+')) {
    negative = text.front() == '-';
    text.remove_prefix(1);
  }
  if (text == "0") return Duration::zero();
  if (text.empty()) return invalid();
  std::uint64_t total = 0;
  while (!text.empty()) {
    const auto number = TakeNumber(text);
    if (!number) return invalid();
    const std::string_view unit = TakeUnit(text);
    if (unit.empty()) {
      return Fail(ErrorCode::kInvalid, "time: missing unit in duration " + Quoted(original));
    }
    const std::uint64_t nanos = UnitNanos(unit);
    if (nanos == 0) {
      return Fail(ErrorCode::kInvalid,
                  "time: unknown unit " + Quoted(unit) + " in duration " + Quoted(original));
    }
    if (number->whole > kMagnitudeMax / nanos) return invalid();
    const std::uint64_t part =
        number->whole * nanos +
        static_cast<std::uint64_t>(static_cast<double>(number->fraction) *
                                   (static_cast<double>(nanos) / number->scale));
    if (part > kMagnitudeMax || total > kMagnitudeMax - part) return invalid();
    total += part;
  }
  if (negative) {
    // Unsigned negation is exact for every magnitude up to 2^63.
    return Duration(static_cast<std::int64_t>(0 - total));
  }
  if (total > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max()))
    return invalid();
  return Duration(static_cast<std::int64_t>(total));
}

namespace {

/// value / 10^digits with trailing zeros dropped, as "1.5".
std::string Decimal(std::uint64_t value, int digits) {
  std::uint64_t divisor = 1;
  for (int i = 0; i < digits; ++i) divisor *= 10;
  std::string out = std::to_string(value / divisor);
  std::uint64_t rest = value % divisor;
  if (rest == 0) return out;
  std::string fraction = std::to_string(rest);
  fraction.insert(0, static_cast<std::size_t>(digits) - fraction.size(), '0');
  while (fraction.back() == '0') fraction.pop_back();
  return out + "." + fraction;
}

}  // namespace

std::string FormatGoDuration(Duration duration) {
  const std::int64_t count = duration.count();
  if (count == 0) return "0s";
  const std::uint64_t nanos =
      count < 0 ? 0 - static_cast<std::uint64_t>(count) : static_cast<std::uint64_t>(count);
  const std::string sign = count < 0 ? "-" : "";
  if (nanos < 1'000) return sign + std::to_string(nanos) + "ns";
  if (nanos < 1'000'000) return sign + Decimal(nanos, 3) + "\u00b5s";
  if (nanos < 1'000'000'000) return sign + Decimal(nanos, 6) + "ms";
  const std::uint64_t minutes = nanos / 60'000'000'000ULL;
  std::string out = Decimal(nanos % 60'000'000'000ULL, 9) + "s";
  if (minutes > 0) out = std::to_string(minutes % 60) + "m" + out;
  if (minutes >= 60) out = std::to_string(minutes / 60) + "h" + out;
  return sign + out;
}

}  // namespace almanac
