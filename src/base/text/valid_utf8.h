// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Makes any bytes valid UTF-8.
//
// Layer: base. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/text/utf8.h"

namespace almanac {

/// The length of the longest prefix that is valid UTF-8.
[[nodiscard]] inline std::size_t ValidUtf8Bytes(std::string_view text) {
  std::size_t at = 0;
  while (at < text.size()) {
    const bool is_ascii = static_cast<unsigned char>(text[at]) < 0x80;
    const std::size_t bytes = is_ascii ? 1 : Utf8CharacterBytes(text.substr(at));
    if (bytes == 0) break;
    at += bytes;
  }
  return at;
}

/// Replaces each invalid byte with U+FFFD. Boost.JSON copies such bytes into its output, where they
/// can only be inside strings, so this also repairs a whole serialized document.
[[nodiscard]] inline std::string ValidUtf8(std::string text) {
  std::string_view rest = text;
  std::size_t valid = ValidUtf8Bytes(rest);
  if (valid == rest.size()) return text;
  std::string repaired;
  for (; valid < rest.size(); valid = ValidUtf8Bytes(rest)) {
    repaired.append(rest.substr(0, valid)).append("\uFFFD");
    rest.remove_prefix(valid + 1);
  }
  repaired.append(rest);
  return repaired;
}

}  // namespace almanac
