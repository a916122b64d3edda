// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a server's clock from its response.
//
// Layer: http. Pure.
#pragma once

#include <optional>

#include "base/clock.h"
#include "http/message.h"

namespace almanac::http {

/// Returns by how much the Date header is ahead of `now`, to within a second and at most by a
/// century. Returns nullopt unless the header has the form "Tue, 15 Nov 1994 08:12:31 GMT".
[[nodiscard]] std::optional<Duration> DateOffset(const Headers& headers, WallTime now);

}  // namespace almanac::http
