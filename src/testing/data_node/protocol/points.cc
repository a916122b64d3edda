// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/points.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <optional>

namespace almanac::testing {
namespace {

using tsm::ValueType;

constexpr std::uint64_t kFnvOffset = 14695981039346656037U;
constexpr std::uint64_t kFnvPrime = 1099511628211U;

/// Removes and returns the text before the first of `stops` that no backslash precedes.
std::string_view TakeName(std::string_view* text, std::string_view stops) {
  std::size_t end = text->find_first_of(stops);
  while (end != std::string_view::npos && end > 0 && (*text)[end - 1] == '\\') {
    end = text->find_first_of(stops, end + 1);
  }
  const std::string_view name = text->substr(0, end);
  text->remove_prefix(name.size());
  return name;
}

bool TakeByte(std::string_view* text, char byte) {
  if (!text->starts_with(byte)) return false;
  text->remove_prefix(1);
  return true;
}

/// Removes and returns a field's value, with its quotes if it has any.
std::string_view TakeValue(std::string_view* text) {
  if (!text->starts_with('"')) return TakeName(text, ", \n");
  std::size_t end = 1;
  while (end < text->size() && (*text)[end] != '"') end += (*text)[end] == '\\' ? 2U : 1U;
  const std::string_view value = text->substr(0, end + 1);
  text->remove_prefix(value.size());
  return value;
}

std::string Unescaped(std::string_view text, std::string_view specials) {
  std::string out;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\\' && at + 1 < text.size() &&
        specials.find(text[at + 1]) != std::string_view::npos) {
      ++at;
    }
    out += text[at];
  }
  return out;
}

template <typename Number>
std::optional<Number> WholeNumber(std::string_view text) {
  Number number{};
  const char* end = text.data() + text.size();
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): `end` bounds the read.
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || stop != end) return std::nullopt;
  return number;
}

std::optional<StoredValue> ParseFieldValue(std::string_view text) {
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) {
    return StoredValue{ValueType::kString, 0, Unescaped(text.substr(1, text.size() - 2), "\\\"")};
  }
  for (const std::string_view word :
       {"t", "T", "true", "True", "TRUE", "f", "F", "false", "False", "FALSE"}) {
    if (text == word) {
      return StoredValue{ValueType::kBoolean, word[0] == 't' || word[0] == 'T' ? 1U : 0U, ""};
    }
  }
  const std::string_view digits = text.substr(0, text.size() - 1);
  if (const auto number = WholeNumber<std::int64_t>(digits); number && text.ends_with('i')) {
    return StoredValue{ValueType::kInteger, static_cast<std::uint64_t>(*number), ""};
  }
  if (const auto number = WholeNumber<std::uint64_t>(digits); number && text.ends_with('u')) {
    return StoredValue{ValueType::kUnsigned, *number, ""};
  }
  const auto number = WholeNumber<double>(text);
  if (!number || !std::isfinite(*number)) return std::nullopt;
  return StoredValue{ValueType::kFloat, std::bit_cast<std::uint64_t>(*number), ""};
}

std::string WithSortedTags(std::string_view series) {
  std::string out(TakeName(&series, ","));
  std::vector<std::string_view> tags;
  while (TakeByte(&series, ',')) tags.push_back(TakeName(&series, ","));
  std::ranges::sort(tags, {}, [](std::string_view tag) { return TakeName(&tag, "="); });
  for (const std::string_view tag : tags) out.append(",").append(tag);
  return out;
}

Status CheckSeries(std::string_view rest) {
  if (TakeName(&rest, ",").empty()) return Fail(ErrorCode::kInvalid, "missing measurement");
  while (TakeByte(&rest, ',')) {
    const std::string_view key = TakeName(&rest, "=");
    TakeByte(&rest, '=');
    if (TakeName(&rest, ",").empty() || key.empty()) {
      return Fail(ErrorCode::kInvalid, "missing tag key or value");
    }
  }
  return {};
}

Result<StoredValues> ParseFields(const Point& point) {
  StoredValues values;
  std::string_view rest = point.fields;
  do {
    const std::string field = Unescaped(TakeName(&rest, "="), ", =\"");
    TakeByte(&rest, '=');
    auto value = ParseFieldValue(TakeValue(&rest));
    if (!value) return Fail(ErrorCode::kInvalid, "invalid field value");
    values.emplace_back(point.series + std::string(tsm::kFieldSeparator) + field,
                        std::move(*value));
  } while (TakeByte(&rest, ','));
  if (!rest.empty()) return Fail(ErrorCode::kInvalid, "invalid field format");
  return values;
}

/// Removes one line from `lines`.
Result<Point> TakePoint(std::string_view* lines, std::int64_t unit, std::int64_t now) {
  const std::string line(lines->substr(0, lines->find('\n')));
  const auto malformed = [&line](const std::string& reason) {
    return Fail(ErrorCode::kInvalid, "unable to parse '" + line + "': " + reason);
  };
  Point point{WithSortedTags(TakeName(lines, " \n")), "", now};
  if (!TakeByte(lines, ' ')) return malformed("missing fields");
  // Skipping a tab here is how real nodes come to accept an empty field name.
  lines->remove_prefix(std::min(lines->size(), lines->find_first_not_of(" \t")));
  const std::string_view fields = *lines;
  do {
    TakeName(lines, "= \n");
    if (!TakeByte(lines, '=')) return malformed("invalid field format");
    TakeValue(lines);
  } while (TakeByte(lines, ','));
  point.fields = fields.substr(0, fields.size() - lines->size());
  const auto values = CheckSeries(point.series).and_then([&] { return ParseFields(point); });
  if (!values) return malformed(values.error().message);
  if (TakeByte(lines, ' ')) {
    const auto time = WholeNumber<std::int64_t>(TakeName(lines, "\n"));
    if (!time || __builtin_mul_overflow(*time, unit, &point.time))
      return malformed("bad timestamp");
  }
  return point;
}

}  // namespace

Result<std::vector<Point>> ParsePoints(std::string_view lines, std::int64_t unit,
                                       std::int64_t now) {
  std::vector<Point> points;
  while (!lines.empty()) {
    if (TakeByte(&lines, '\n')) continue;
    auto point = TakePoint(&lines, unit, now);
    if (!point) return std::unexpected(point.error());
    points.push_back(std::move(*point));
  }
  return points;
}

StoredValues StoredValuesOf(const Point& point) {
  return ParseFields(point).value_or(StoredValues());
}

Series ParseSeries(std::string_view key) {
  Series series{Unescaped(TakeName(&key, ","), ", "), {}};
  while (TakeByte(&key, ',')) {
    const std::string tag = Unescaped(TakeName(&key, "="), ", =");
    TakeByte(&key, '=');
    series.tags[tag] = Unescaped(TakeName(&key, ","), ", =");
  }
  return series;
}

std::pair<std::string, std::string> SplitKey(std::string_view key) {
  const std::size_t end = std::min(key.size(), key.rfind(tsm::kFieldSeparator));
  const std::size_t field = std::min(key.size(), end + tsm::kFieldSeparator.size());
  return {std::string(key.substr(0, end)), std::string(key.substr(field))};
}

std::size_t ShardPosition(const Point& point, std::size_t shard_count) {
  std::uint64_t hash = kFnvOffset;
  for (const char byte : point.series) hash = (hash ^ static_cast<std::uint8_t>(byte)) * kFnvPrime;
  return hash % shard_count;
}

}  // namespace almanac::testing
