// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/points.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

namespace almanac::testing {
namespace {

constexpr std::uint64_t kFnvOffset = 14695981039346656037U;
constexpr std::uint64_t kFnvPrime = 1099511628211U;

/// Splits at each `separator` that is neither escaped nor inside quotes; omits empty parts.
std::vector<std::string_view> SplitUnescaped(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  std::size_t start = 0;
  bool is_quoted = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\\') {
      ++at;
    } else if (text[at] == '"') {
      is_quoted = !is_quoted;
    } else if (text[at] == separator && !is_quoted) {
      if (at > start) parts.push_back(text.substr(start, at - start));
      start = at + 1;
    }
  }
  if (start < text.size()) parts.push_back(text.substr(start));
  return parts;
}

Result<Point> ParsePoint(std::string_view line, std::int64_t unit, std::int64_t now) {
  const auto malformed = [line](const char* reason) {
    return Fail(ErrorCode::kInvalid, "unable to parse '" + std::string(line) + "': " + reason);
  };
  const std::vector<std::string_view> parts = SplitUnescaped(line, ' ');
  if (parts.size() < 2) return malformed("missing fields");
  if (parts[1].find('=') == std::string_view::npos) return malformed("invalid field format");
  Point point{std::string(parts[0]), std::string(parts[1]), now};
  if (parts.size() == 2) return point;
  const char* end = parts[2].data() + parts[2].size();
  std::int64_t time = 0;
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): `end` bounds the read.
  const auto [stop, error] = std::from_chars(parts[2].data(), end, time);
  if (parts.size() > 3 || error != std::errc() || stop != end ||
      __builtin_mul_overflow(time, unit, &point.time)) {
    return malformed("bad timestamp");
  }
  return point;
}

}  // namespace

Result<std::vector<Point>> ParsePoints(std::string_view lines, std::int64_t unit,
                                       std::int64_t now) {
  std::vector<Point> points;
  for (const std::string_view line : SplitUnescaped(lines, '\n')) {
    auto point = ParsePoint(line, unit, now);
    if (!point) return tl::unexpected(point.error());
    points.push_back(std::move(*point));
  }
  return points;
}

std::string FormatPoint(const Point& point) {
  return point.series + " " + point.fields + " " + std::to_string(point.time);
}

std::size_t ShardPosition(const Point& point, std::size_t shard_count) {
  std::uint64_t hash = kFnvOffset;
  for (const char byte : point.series) hash = (hash ^ static_cast<std::uint8_t>(byte)) * kFnvPrime;
  return hash % shard_count;
}

std::string MergePoints(std::string_view shard, const std::vector<std::string>& lines) {
  std::vector<std::string_view> all = SplitUnescaped(shard, '\n');
  all.insert(all.end(), lines.begin(), lines.end());
  std::map<std::pair<std::string, std::int64_t>, std::string_view> newest;
  for (const std::string_view line : all) {
    if (const auto point = ParsePoint(line, 1, 0)) newest[{point->series, point->time}] = line;
  }
  std::string merged;
  for (const auto& [key, line] : newest) merged.append(line).push_back('\n');
  return merged;
}

std::uint64_t CountPoints(std::string_view shard, std::string_view measurement,
                          std::string_view field) {
  const auto is_field = [field](std::string_view assignment) {
    return assignment.substr(0, assignment.find('=')) == field;
  };
  std::uint64_t count = 0;
  for (const std::string_view line : SplitUnescaped(shard, '\n')) {
    const auto point = ParsePoint(line, 1, 0);
    if (point && point->series.substr(0, point->series.find(',')) == measurement &&
        std::ranges::any_of(SplitUnescaped(point->fields, ','), is_field)) {
      ++count;
    }
  }
  return count;
}

}  // namespace almanac::testing
