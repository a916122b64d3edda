// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/transcript_text.h"

#include <charconv>
#include <chrono>
#include <cstdio>
#include <limits>

#include "model/apply/retention_rules.h"

namespace almanac::model::transcript {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

bool IsBare(char c) { return c > ' ' && c < 0x7f && c != '"' && c != '\\'; }

template <typename N>
N ParseInteger(std::string_view text) {
  N number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) {
    throw ScriptError("not a number: " + std::string(text));
  }
  return number;
}

/// Takes a value off the front: quoted, or up to the next space.
std::string TakeValue(std::string_view& text) {
  std::string value;
  if (text.empty() || text.front() != '"') {
    const std::size_t end = std::min(text.find(' '), text.size());
    value = text.substr(0, end);
    text.remove_prefix(end);
    return value;
  }
  text.remove_prefix(1);
  while (!text.empty() && text.front() != '"') {
    if (text.front() != '\\') {
      value.push_back(text.front());
      text.remove_prefix(1);
    } else if (text.size() >= 4 && text[1] == 'x') {
      unsigned byte = 0;
      (void)std::from_chars(text.data() + 2, text.data() + 4, byte, 16);
      value.push_back(static_cast<char>(byte));
      text.remove_prefix(4);
    } else {
      throw ScriptError("only \\xNN is known after a backslash");
    }
  }
  if (text.empty()) throw ScriptError("a quote is left open");
  text.remove_prefix(1);
  return value;
}

}  // namespace

std::string Quote(std::string_view value) {
  bool is_bare = !value.empty();
  std::string escaped;
  for (const char c : value) {
    is_bare = is_bare && IsBare(c);
    if (IsBare(c) || c == ' ') {
      escaped.push_back(c);
    } else {
      char code[5];
      std::snprintf(code, sizeof code, "\\x%02x",
                    static_cast<unsigned>(static_cast<unsigned char>(c)));
      escaped += code;
    }
  }
  return is_bare ? std::string(value) : '"' + escaped + '"';
}

std::string FormatDuration(std::int64_t nanos) {
  if (nanos == 0) return "0";
  if (nanos % kHour == 0) return std::to_string(nanos / kHour) + "h";
  if (nanos % kSecond == 0) return std::to_string(nanos / kSecond) + "s";
  return std::to_string(nanos) + "ns";
}

std::int64_t ParseDuration(const std::string& text) {
  if (text == "0") return 0;
  const auto number_before = [&](std::size_t suffix) {
    return ParseInteger<std::int64_t>(std::string_view(text).substr(0, text.size() - suffix));
  };
  if (text.ends_with("ns")) return number_before(2);
  if (text.ends_with("d")) return number_before(1) * kDay;
  if (text.ends_with("h")) return number_before(1) * kHour;
  if (text.ends_with("m")) return number_before(1) * (kHour / 60);
  if (text.ends_with("s")) return number_before(1) * kSecond;
  throw ScriptError("a duration needs a unit: " + text);
}

std::string FormatTime(UnixNanos time) {
  if (time == kMinTime) return "min";
  if (time == kMaxTime) return "max";
  using std::chrono::floor;
  const std::chrono::sys_time<std::chrono::nanoseconds> point{std::chrono::nanoseconds(time)};
  const auto day = floor<std::chrono::days>(point);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(point - day);
  char text[64];
  std::snprintf(text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d", static_cast<int>(date.year()),
                static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
                static_cast<int>(clock.seconds().count()));
  std::string result = text;
  if (const auto nanos = clock.subseconds().count(); nanos != 0) {
    std::snprintf(text, sizeof text, ".%09lld", static_cast<long long>(nanos));
    result += text;
  }
  return result + "Z";
}

UnixNanos ParseTime(const std::string& text) {
  if (text == "min") return kMinTime;
  if (text == "max") return kMaxTime;
  if (text.ends_with("ns")) return ParseDuration(text);
  int year = 0;
  unsigned month = 0, day = 0;
  int hour = 0, minute = 0, second = 0;
  if (std::sscanf(text.c_str(), "%d-%u-%uT%d:%d:%dZ", &year, &month, &day, &hour, &minute,
                  &second) < 3) {
    throw ScriptError("not a time: " + text);
  }
  const std::chrono::sys_days date{std::chrono::year(year) / static_cast<int>(month) /
                                   static_cast<int>(day)};
  const std::int64_t seconds =
      std::int64_t{date.time_since_epoch().count()} * 86'400 + hour * 3'600 + minute * 60 + second;
  return seconds * kSecond;
}

std::uint64_t ParseNumber(const std::string& text) { return ParseInteger<std::uint64_t>(text); }

Line::Line(std::string_view text) {
  const std::size_t end = std::min(text.find(' '), text.size());
  word_ = text.substr(0, end);
  text.remove_prefix(end);
  while (true) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    if (text.empty()) return;
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos)
      throw ScriptError("expected key=value: " + std::string(text));
    std::string key(text.substr(0, equals));
    text.remove_prefix(equals + 1);
    arguments_.emplace_back(std::move(key), TakeValue(text));
  }
}

std::vector<std::string> Line::Texts(const std::string& key) {
  used_.insert(key);
  std::vector<std::string> values;
  for (const auto& [name, value] : arguments_) {
    if (name == key) values.push_back(value);
  }
  return values;
}

std::optional<std::string> Line::MaybeText(const std::string& key) {
  std::vector<std::string> values = Texts(key);
  if (values.size() > 1) throw ScriptError(key + " is given twice");
  return values.empty() ? std::nullopt : std::optional(values.front());
}

std::string Line::Text(const std::string& key) {
  std::optional<std::string> value = MaybeText(key);
  if (!value) throw ScriptError(key + " is missing");
  return *value;
}

std::uint64_t Line::Number(const std::string& key) { return ParseNumber(Text(key)); }

std::optional<std::uint64_t> Line::MaybeNumber(const std::string& key) {
  const auto value = MaybeText(key);
  return value ? std::optional(ParseNumber(*value)) : std::nullopt;
}

std::uint64_t Line::NumberOr(const std::string& key, std::uint64_t otherwise) {
  return MaybeNumber(key).value_or(otherwise);
}

bool Line::Flag(const std::string& key) { return MaybeText(key) == "true"; }

std::optional<std::int64_t> Line::MaybeDuration(const std::string& key) {
  const auto value = MaybeText(key);
  return value ? std::optional(ParseDuration(*value)) : std::nullopt;
}

UnixNanos Line::Time(const std::string& key) { return ParseTime(Text(key)); }

std::optional<UnixNanos> Line::MaybeTime(const std::string& key) {
  const auto value = MaybeText(key);
  return value ? std::optional(ParseTime(*value)) : std::nullopt;
}

void Line::ExpectAllUsed() const {
  for (const auto& [key, value] : arguments_) {
    if (!used_.contains(key)) throw ScriptError("unknown argument " + key + " of " + word_);
  }
}

}  // namespace almanac::model::transcript
