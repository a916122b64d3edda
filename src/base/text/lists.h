// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Formats lists for messages and requests. An item is a string, an integer or an id.
//
// Layer: base.
#pragma once

#include <cstddef>
#include <iterator>
#include <string>
#include <string_view>
#include <type_traits>

namespace almanac {

/// Joins at most `shown_max` items and counts the others, as in "a, b and 3 more".
template <typename Items>
[[nodiscard]] std::string AbridgeList(const Items& items, std::size_t shown_max,
                                      std::string_view separator = ", ") {
  std::string text;
  std::size_t shown = 0;
  for (const auto& item : items) {
    if (shown == shown_max)
      return text + " and " + std::to_string(std::size(items) - shown) + " more";
    if (shown++ > 0) text += separator;
    if constexpr (std::is_convertible_v<decltype(item), std::string_view>) {
      text += item;
    } else if constexpr (std::is_integral_v<std::remove_cvref_t<decltype(item)>>) {
      text += std::to_string(item);
    } else {
      text += std::to_string(item.value());
    }
  }
  return text;
}

/// Joins all items, as in "a, b, c".
template <typename Items>
[[nodiscard]] std::string FormatList(const Items& items, std::string_view separator = ", ") {
  return AbridgeList(items, std::size(items), separator);
}

/// Puts the noun, singular or plural, before the items, as in "shard 3" or "shards 3, 5 and 8
/// more".
template <typename Items>
[[nodiscard]] std::string NameList(std::string_view noun, const Items& items,
                                   std::size_t shown_max) {
  return std::string(noun) + (std::size(items) == 1 ? " " : "s ") + AbridgeList(items, shown_max);
}

}  // namespace almanac
