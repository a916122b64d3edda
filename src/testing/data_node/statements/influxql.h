// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Matches InfluxQL statements against fixed patterns, which is all the parsing that the fake data
// node needs.
//
// Layer: testing. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac::testing {

/// The bits of a grant.
inline constexpr std::int32_t kReadPrivilege = 1;
inline constexpr std::int32_t kWritePrivilege = 2;

/// Words, quoted identifiers and strings (without their quotes), and the characters ( ) , . =
[[nodiscard]] std::vector<std::string> SplitInfluxql(std::string_view statement);

/// In `pattern`, "?" captures one token and a final "*" captures all remaining tokens. Other tokens
/// must be equal, ignoring case. Returns whether the statement matches.
[[nodiscard]] bool MatchInfluxql(std::string_view statement, std::string_view pattern,
                                 std::vector<std::string>* captures);

/// Nanoseconds of a duration such as 500ms, 2h, 1d or 4w; 0 for INF.
[[nodiscard]] Result<std::int64_t> ParseInfluxqlDuration(std::string_view text);

}  // namespace almanac::testing
