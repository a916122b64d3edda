// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Durations as text in the form that the protocol's users write: "1m0s", "250ms", "-1h30m".
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"

namespace almanac {

/// Parses Go's duration syntax. The error texts are Go's (`time: invalid duration "x"`), since
/// clients see them.
[[nodiscard]] Result<Duration> ParseGoDuration(std::string_view text);
/// The text that Go's Duration.String() gives: "1m0s", "1.5s", "0s".
[[nodiscard]] std::string FormatGoDuration(Duration duration);

}  // namespace almanac
