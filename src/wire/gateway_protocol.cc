// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/gateway_protocol.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "base/numbers.h"
#include "base/text/hex.h"

namespace almanac::wire {

std::vector<std::uint64_t> ParseHeaderNumbers(std::string_view text) {
  std::vector<std::uint64_t> numbers;
  for (const auto word : std::views::split(text, ' ')) {
    const std::optional<std::uint64_t> number = ParseUnsigned(std::string_view(word));
    if (!number) return {};
    numbers.push_back(*number);
  }
  return numbers;
}

std::string FormatDiskHeader(const DiskSpace& space) {
  return std::to_string(space.size) + " " + std::to_string(space.free) + " " +
         std::to_string(space.file_system);
}

std::optional<DiskSpace> ParseDiskHeader(std::string_view text) {
  const std::vector<std::uint64_t> numbers = ParseHeaderNumbers(text);
  if (numbers.size() != 3) return std::nullopt;
  const DiskSpace space{numbers[0], numbers[1], numbers[2]};
  return space.is_valid() ? std::optional(space) : std::nullopt;
}

// Commas separate the report's own numbers and its entries. An entry's name follows a colon.
std::string FormatDeleteReport(const DeleteReport& report) {
  std::string text = std::format("{} {} {} {}", report.process, report.uptime.count(),
                                 report.sequence, report.guard);
  for (const DeleteReport::Entry& entry : report.entries) {
    text += std::format(",{} {} {:d}:{}", entry.shard, entry.age.count(), entry.is_running,
                        HexEncode(entry.database));
  }
  return text;
}

std::optional<DeleteReport> ParseDeleteReport(std::string_view text) {
  const auto time = [](std::uint64_t count) {
    constexpr std::uint64_t kCentury = 3'155'760'000'000;
    return std::chrono::milliseconds(std::min(count, kCentury));
  };
  std::optional<DeleteReport> report;
  for (const auto piece : std::views::split(text, ',')) {
    const std::string_view part(piece);
    const std::size_t colon = part.find(':');
    const std::vector<std::uint64_t> numbers = ParseHeaderNumbers(part.substr(0, colon));
    if (!report) {
      if (numbers.size() != 4 || numbers[0] == 0) return std::nullopt;
      report = {numbers[0], time(numbers[1]), numbers[2], numbers[3]};
      continue;
    }
    const Result<std::string> database = HexDecode(part.substr(colon + 1));
    if (numbers.size() != 3 || !database) return std::nullopt;
    report->entries.push_back({*database, numbers[0], time(numbers[1]), numbers[2] != 0});
  }
  return report;
}

}  // namespace almanac::wire
