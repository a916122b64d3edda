// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses a TOML file, in any encoding that editors save it in.
//
// Layer: config, private to it.
#pragma once

#include <string_view>

#include <toml++/toml.h>

#include "base/error.h"

namespace almanac::server {

/// kInvalid with the line and the cause if `bytes` is not TOML.
[[nodiscard]] Result<toml::table> ParseToml(std::string_view bytes);

}  // namespace almanac::server
