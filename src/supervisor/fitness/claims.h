// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the databases and nodes that running restores depend on. A `restore -merge` *claims* its
// database, so that no owner is stopped or replaced while it runs. A claim is a lease, which
// expires unless the tool renews it.
//
// Layer: supervisor/fitness. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "model/cluster.h"

namespace almanac::supervisor::fitness {

/// The maximum number of `restore -merge` runs that can claim one database at a time. Each has a
/// *slot* below this number.
inline constexpr std::size_t kClaimSlots = 16;

/// Returns a printable key that identifies the database, and is short enough for a lease's name.
[[nodiscard]] std::string ClaimKey(std::string_view database);
/// Returns the name of the claim's lease, such as "merge/0/telegraf".
[[nodiscard]] std::string ClaimLeaseName(std::string_view database, std::size_t slot);
/// The ClaimKey() of each database that is claimed at `now`.
[[nodiscard]] std::set<std::string> HeldClaims(const model::Cluster& cluster, WallTime now);

/// The ids of the restores that are running at `now`, and that load shards onto the node.
[[nodiscard]] std::vector<std::uint64_t> RestoresLoadingNode(const model::Cluster& cluster,
                                                             NodeId node, WallTime now);

}  // namespace almanac::supervisor::fitness
