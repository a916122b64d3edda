// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of a query that may be logged.
//
// Layer: influxql. Pure.
#pragma once

#include <string>
#include <string_view>

namespace almanac::influxql {

/// Replaces everything from the first place at which a password may follow. A mistyped statement or
/// a comment can have one too, so it needs no valid text.
[[nodiscard]] std::string Redact(std::string_view query);

}  // namespace almanac::influxql
