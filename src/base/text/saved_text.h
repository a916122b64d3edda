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

/// Returns UTF-8 without a byte-order mark. The mark alone says that `bytes` are UTF-16; other
/// bytes are not converted. kInvalid, with the cause, for broken UTF-16 and for a zero byte.
[[nodiscard]] Result<std::string> DecodeSavedText(std::string_view bytes);

}  // namespace almanac
