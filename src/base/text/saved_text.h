// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Text in the encodings that editors and shells save it in.
//
// Layer: base. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"

namespace almanac {

/// Converts UTF-16 to UTF-8, and removes byte-order marks at the start. UTF-16 without a mark is
/// recognized if it starts with an ASCII character. Other bytes are returned unchanged and
/// unchecked. kInvalid for UTF-16 that is truncated.
[[nodiscard]] Result<std::string> DecodeSavedText(std::string_view bytes);

}  // namespace almanac
