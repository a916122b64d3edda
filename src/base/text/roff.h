// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Text for manual pages.
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

namespace almanac {

/// Text as roff takes it: nothing in it is a request, and hyphens can be copied.
[[nodiscard]] inline std::string RoffText(std::string_view text) {
  std::string out = text.starts_with('.') || text.starts_with('\'') ? "\\&" : "";
  for (const char c : text) {
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
  }
  return out;
}

}  // namespace almanac
