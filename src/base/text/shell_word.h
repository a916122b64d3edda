// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Users' text in suggested commands.
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

namespace almanac {

/// The text as one word of a shell command.
[[nodiscard]] inline std::string ShellWord(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-/";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos) {
    return std::string(text);
  }
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

}  // namespace almanac
