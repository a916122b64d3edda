// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The size that an operator declares for a data node, which does not report its free space.
//
// Layer: model. Pure functions, with the same result on every platform.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/placement.h"

namespace almanac::model {

inline constexpr std::string_view kCapacityLabel = "capacity";

/// "2TiB", "1.5 TB", "500Gi" or "1024". Nothing for anything else, and for 0.
[[nodiscard]] std::optional<std::uint64_t> ParseCapacity(std::string_view text);

/// Nothing without the label, or if its value is no size.
[[nodiscard]] std::optional<std::uint64_t> DeclaredCapacity(const Placement& placement,
                                                            NodeId node);

}  // namespace almanac::model
