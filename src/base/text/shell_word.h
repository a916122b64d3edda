// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Users' text in suggested commands.
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>
#include <vector>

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

/// The words of a command that was built with ShellWord(), each with its quotes.
[[nodiscard]] inline std::vector<std::string> SplitShellWords(std::string_view line) {
  std::vector<std::string> words(1);
  bool is_quoted = false;
  bool is_escaped = false;
  for (const char c : line) {
    if (c == ' ' && !is_quoted && !is_escaped) {
      words.emplace_back();
      continue;
    }
    words.back() += c;
    if (c == '\'' && !is_escaped) is_quoted = !is_quoted;
    is_escaped = c == '\\' && !is_quoted && !is_escaped;
  }
  return words;
}

/// The arguments of a command, after "--" if one of them could be taken for a flag.
[[nodiscard]] inline std::string ShellArguments(const std::vector<std::string>& arguments) {
  std::string text;
  bool looks_like_flag = false;
  for (const std::string& argument : arguments) {
    text += (text.empty() ? "" : " ") + ShellWord(argument);
    looks_like_flag = looks_like_flag || argument.starts_with('-');
  }
  return looks_like_flag ? "-- " + text : text;
}

}  // namespace almanac
