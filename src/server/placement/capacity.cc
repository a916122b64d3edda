// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/placement/capacity.h"

#include <cctype>
#include <charconv>
#include <cmath>

#include "model/observations.h"
#include "model/placement.h"

namespace almanac::server::placement {

std::optional<std::uint64_t> ParseCapacity(std::string_view text) {
  double number = 0;
  const std::string copy(text);
  const char* end = copy.c_str() + copy.size();
  const auto [rest, error] = std::from_chars(copy.c_str(), end, number, std::chars_format::fixed);
  if (error != std::errc()) return std::nullopt;
  std::string unit(rest != end && *rest == ' ' ? rest + 1 : rest, end);
  for (char& c : unit) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  if (unit.ends_with('B')) unit.pop_back();
  if (!unit.empty()) {
    const std::size_t power = std::string_view("KMGTP").find(unit.front());
    const bool is_binary = unit.substr(1) == "I";
    if (power == std::string_view::npos || (unit.size() > 1 && !is_binary)) return std::nullopt;
    number *= std::pow(is_binary ? 1024.0 : 1000.0, static_cast<double>(power + 1));
  }
  constexpr double kBytesMax = 4e18;
  if (!(number >= 1 && number <= kBytesMax)) return std::nullopt;
  return static_cast<std::uint64_t>(number);
}

std::optional<std::uint64_t> CapacityOf(const model::Cluster& cluster, NodeId node) {
  for (const model::NodeLabel& label : model::PlacementOf(cluster).MarksOf(node).labels) {
    if (label.key == kCapacityLabel) return ParseCapacity(label.value);
  }
  return std::nullopt;
}

bool IsMarkedFull(const model::Cluster& cluster, NodeId node) {
  return model::ObservationsOf(cluster).Has(node, model::NodeCondition::kFull);
}

std::string CapacityWarning(const std::string& address, std::string_view value) {
  if (ParseCapacity(value)) return "";
  return "the label capacity of " + address + " is \"" + std::string(value) +
         "\", which is no size and is ignored; use a value such as 2TiB or 500GB";
}

}  // namespace almanac::server::placement
