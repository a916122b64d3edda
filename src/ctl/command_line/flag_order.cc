// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/flag_order.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace almanac::ctl {
namespace {

/// "o" for -o, --o and -o=json; empty for a word that is not a flag.
std::string_view FlagNameOf(std::string_view word) {
  if (!word.starts_with('-')) return {};
  word.remove_prefix(word.starts_with("--") ? 2 : 1);
  return word.substr(0, word.find('='));
}

/// How many words the flag at `at` takes, with its value. 0 if `table` has no such flag, or if its
/// value is missing.
template <typename Values>
std::size_t FlagLength(const FlagTable<Values>& table, const Arguments& words, std::size_t at) {
  const auto flag = std::ranges::find(table, FlagNameOf(words[at]), &FlagSpec<Values>::name);
  if (flag == table.end()) return 0;
  if (flag->value.empty() || words[at].find('=') != std::string::npos) return 1;
  return at + 1 < words.size() ? 2 : 0;
}

void CopyWords(const Arguments& from, std::size_t at, std::size_t count, Arguments* to) {
  for (std::size_t i = at; i < at + count; ++i) to->push_back(from[i]);
}

/// The position of `command` in `words`, if only global flags and its own stand before it.
std::size_t PositionOf(const Command& command, const Arguments& words) {
  std::size_t at = 0;
  while (at < words.size() && words[at] != command.name) {
    const std::size_t length =
        std::max(FlagLength(GlobalFlagTable(), words, at), FlagLength(command.flags, words, at));
    if (length == 0) return words.size();
    at += length;
  }
  return at;
}

Arguments OrderFor(const Command& command, const Arguments& words, std::size_t position) {
  Arguments global;
  Arguments own = {std::string(command.name)};
  Arguments rest;
  for (std::size_t at = 0; at < words.size();) {
    if (at == position) {
      ++at;
      continue;
    }
    std::size_t length = FlagLength(command.flags, words, at);
    Arguments* to = &rest;
    if (words[at] == "--" && command.is_ours) {
      // The flag parser stops at the first argument, and would take a later "--" for one.
      own.emplace_back("--");
      CopyWords(words, at + 1, words.size() - at - 1, &rest);
      break;
    }
    if (words[at] == "--") {
      length = words.size() - at;
    } else if (length > 0) {
      if (rest.empty() || command.is_ours || IsOurFlag(FlagNameOf(words[at]))) to = &own;
    } else {
      length = FlagLength(GlobalFlagTable(), words, at);
      if (length > 0) to = &global;
    }
    length = std::max<std::size_t>(length, 1);
    CopyWords(words, at, length, to);
    at += length;
  }
  CopyWords(own, 0, own.size(), &global);
  CopyWords(rest, 0, rest.size(), &global);
  return global;
}

}  // namespace

Arguments OrderFlags(const Arguments& words) {
  for (const Command& command : Commands()) {
    const std::size_t position = PositionOf(command, words);
    if (position < words.size()) return OrderFor(command, words, position);
  }
  return words;
}

Arguments FlagsFirst(const Command& command, const Arguments& rest) {
  Arguments flags;
  Arguments others;
  for (std::size_t at = 0; at < rest.size();) {
    const std::size_t length = FlagLength(command.flags, rest, at);
    CopyWords(rest, at, std::max<std::size_t>(length, 1), length > 0 ? &flags : &others);
    at += std::max<std::size_t>(length, 1);
  }
  CopyWords(others, 0, others.size(), &flags);
  return flags;
}

}  // namespace almanac::ctl
