// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Comparison of query texts without regard to case, as the protocol understands it.
//
// Layer: model. Pure.
#pragma once

#include <string>
#include <string_view>

namespace almanac::model {

/// The simple lower-case mapping of one code point (no special casing, no context).
[[nodiscard]] char32_t SimpleLowerCase(char32_t code_point);

/// The code points of a UTF-8 text, each mapped by SimpleLowerCase.
[[nodiscard]] std::u32string LowerCasePoints(std::string_view text);

/// Whether two UTF-8 texts are equal once each code point is mapped by SimpleLowerCase. This is not
/// case folding: final sigma differs from sigma, and "ss" from sharp s. A byte that isn't part of
/// valid UTF-8 counts as U+FFFD.
[[nodiscard]] bool EqualInLowerCase(std::string_view a, std::string_view b);

}  // namespace almanac::model
