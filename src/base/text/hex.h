// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lower-case hexadecimal text of bytes, and back.
//
// Layer: base.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/error.h"

namespace almanac {

[[nodiscard]] std::string HexEncode(std::string_view bytes);
/// kInvalid for an odd length or a character that is no hexadecimal digit. Both cases are accepted.
[[nodiscard]] Result<std::string> HexDecode(std::string_view text);

}  // namespace almanac
