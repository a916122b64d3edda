// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the word that a user probably meant.
//
// Layer: base. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace almanac {

/// "did you mean x?" or "did you mean x or y?"; empty if no word of `known` is close to `typed`.
/// Close are the words that need the fewest edits, at most two and regardless of case; failing
/// that, those that contain `typed`.
[[nodiscard]] std::string SuggestWord(std::string_view typed,
                                      const std::vector<std::string_view>& known);

}  // namespace almanac
