// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which bytes are UTF-8.
//
// Layer: base. Pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace almanac {

/// The length of the well-formed UTF-8 character that `text`, not empty, starts with, or 0: no
/// overlong forms, no surrogates, nothing above U+10FFFF.
[[nodiscard]] std::size_t Utf8CharacterBytes(std::string_view text);

}  // namespace almanac
