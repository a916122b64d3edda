// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The size that an operator declares for a data node.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/cluster.h"
#include "model/placement/capacity.h"

namespace almanac::supervisor::placement {

using model::kCapacityLabel;
using model::ParseCapacity;

/// Nothing without the label, or if its value is no size.
[[nodiscard]] std::optional<std::uint64_t> CapacityOf(const model::Cluster& cluster, NodeId node);

/// Whether the node has had no space for a copy, and no operator has cleared that mark.
[[nodiscard]] bool IsMarkedFull(const model::Cluster& cluster, NodeId node);

/// Empty if `value` is a size.
[[nodiscard]] std::string CapacityWarning(const std::string& address, std::string_view value);

}  // namespace almanac::supervisor::placement
