// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/gateway_protocol.h"

#include <ranges>

#include "base/numbers.h"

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

}  // namespace almanac::wire
