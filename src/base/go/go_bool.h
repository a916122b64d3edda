// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Booleans as text, as Go's strconv.ParseBool takes them: in flags and in environment variables.
//
// Layer: base.
#pragma once

#include <optional>
#include <string_view>

namespace almanac {

/// 1, t, T, TRUE, true, True and their opposites; nothing for any other text.
[[nodiscard]] inline std::optional<bool> ParseGoBool(std::string_view text) {
  for (const std::string_view yes : {"1", "t", "T", "TRUE", "true", "True"}) {
    if (text == yes) return true;
  }
  for (const std::string_view no : {"0", "f", "F", "FALSE", "false", "False"}) {
    if (text == no) return false;
  }
  return std::nullopt;
}

}  // namespace almanac
