// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tokens of protocols and configurations, in which the case of letters says nothing.
//
// Layer: base.
#pragma once

#include <algorithm>
#include <string_view>

namespace almanac {

/// Whether two texts differ in the case of ASCII letters only.
[[nodiscard]] inline bool EqualsIgnoreCase(std::string_view a, std::string_view b) {
  const auto lower = [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  };
  return std::ranges::equal(a, b, {}, lower, lower);
}

}  // namespace almanac
