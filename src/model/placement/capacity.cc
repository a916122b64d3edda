// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/placement/capacity.h"

#include <charconv>
#include <string>

namespace almanac::model {

std::optional<std::uint64_t> ParseCapacity(std::string_view text) {
  double number = 0;
  const std::string copy(text);
  const char* end = copy.c_str() + copy.size();
  const auto [rest, error] = std::from_chars(copy.c_str(), end, number, std::chars_format::fixed);
  if (error != std::errc()) return std::nullopt;
  std::string unit(rest != end && *rest == ' ' ? rest + 1 : rest, end);
  for (char& c : unit) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  if (unit.ends_with('B')) unit.pop_back();
  if (!unit.empty()) {
    const std::size_t power = std::string_view("KMGTP").find(unit.front());
    const bool is_binary = unit.substr(1) == "I";
    if (power == std::string_view::npos || (unit.size() > 1 && !is_binary)) return std::nullopt;
    // The factor is exact. Apply() depends on the result, so std::pow must not compute it.
    double factor = 1;
    for (std::size_t i = 0; i <= power; ++i) factor *= is_binary ? 1024.0 : 1000.0;
    number *= factor;
  }
  constexpr double kBytesMax = 4e18;
  if (!(number >= 1 && number <= kBytesMax)) return std::nullopt;
  return static_cast<std::uint64_t>(number);
}

std::optional<std::uint64_t> DeclaredCapacity(const Placement& placement, NodeId node) {
  for (const NodeLabel& label : placement.MarksOf(node).labels) {
    if (label.key == kCapacityLabel) return ParseCapacity(label.value);
  }
  return std::nullopt;
}

}  // namespace almanac::model
