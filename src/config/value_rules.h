// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What single values must look like beyond their type.
//
// Layer: server/config.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/config.h"

namespace almanac::server {

struct ValueProblem {
  std::string text;  ///< The value, what is wrong with it, and what to write.
  /// The server can go on with the default.
  bool has_way_out = false;
};

/// Of the value that a key has now; nothing if it is right, or has no rule.
[[nodiscard]] std::optional<ValueProblem> FindValueProblem(std::string_view section,
                                                           std::string_view name,
                                                           const Config& config);

/// Values that the reference takes in several spellings, in the one that is used here.
void UseCommonSpelling(const ConfigKey& key, Config* config);

/// Two listeners that want one port of one address, as a sentence; empty if there are none. The
/// admin service counts where its address was chosen: else it gives way (contracts 21).
[[nodiscard]] std::string FindSharedPort(const Config& config);

}  // namespace almanac::server
