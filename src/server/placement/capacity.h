// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The size that an operator declares for a data node, which does not report its free space.
//
// Layer: server/placement. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/cluster.h"

namespace almanac::server::placement {

inline constexpr std::string_view kCapacityLabel = "capacity";

/// "2TiB", "1.5 TB", "500Gi" or "1024". Nothing for anything else, and for 0.
[[nodiscard]] std::optional<std::uint64_t> ParseCapacity(std::string_view text);

/// Nothing without the label, or if its value is no size.
[[nodiscard]] std::optional<std::uint64_t> CapacityOf(const model::Cluster& cluster, NodeId node);

/// Whether the node has had no space for a copy, and no operator has cleared that mark.
[[nodiscard]] bool IsMarkedFull(const model::Cluster& cluster, NodeId node);

/// Empty if `value` is a size.
[[nodiscard]] std::string CapacityWarning(const std::string& address, std::string_view value);

}  // namespace almanac::server::placement
