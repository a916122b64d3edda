// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The disk capacity that an operator declares for a data node.
//
// Layer: model. Pure functions, with the same result on every platform.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/placement/placement.h"

namespace almanac::model {

inline constexpr std::string_view kCapacityLabel = "capacity";

/// Parses a size such as "2TiB", "1.5 TB", "500Gi" or "1024" into bytes. Returns nothing for other
/// text, and for a size of 0.
[[nodiscard]] std::optional<std::uint64_t> ParseCapacity(std::string_view text);

/// Returns nothing if the node has no capacity label, or if the label's value is not a size.
[[nodiscard]] std::optional<std::uint64_t> DeclaredCapacity(const Placement& placement,
                                                            NodeId node);

}  // namespace almanac::model
