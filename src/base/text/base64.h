// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Base64 text of bytes, and back (RFC 4648).
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"

namespace almanac {

enum class Base64 {
  kStandard,  ///< '+' and '/', padded with '='.
  kUrl,       ///< '-' and '_', never padded.
};

[[nodiscard]] std::string Base64Encode(std::string_view bytes, Base64 alphabet);
/// kInvalid for another length, character or padding than Base64Encode writes. Bits that carry no
/// byte may have any value.
[[nodiscard]] Result<std::string> Base64Decode(std::string_view text, Base64 alphabet);

}  // namespace almanac
