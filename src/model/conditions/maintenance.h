// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The data nodes and meta servers that an operator has taken out of service for a while.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/digest.h"
#include "base/strong_id.h"
#include "model/feature_level.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

struct MaintenanceMark {
  NodeId node{};           ///< A data node or a meta node.
  std::int64_t until = 0;  ///< The mark expires at this time, in Unix nanoseconds.
  friend bool operator==(const MaintenanceMark&, const MaintenanceMark&) = default;
};

struct Maintenance {
  std::vector<MaintenanceMark> marks{};  ///< Sorted by node id. Some may have expired.
};
[[nodiscard]] Digest StateDigest(const Maintenance& maintenance);

/// The reference lives as long as the argument.
[[nodiscard]] const Maintenance& MaintenanceOf(const PrivateState& state);
[[nodiscard]] const Maintenance& MaintenanceOf(const Cluster& cluster);
[[nodiscard]] bool IsInMaintenance(const Cluster& cluster, NodeId node, WallTime now);

/// Sets the maintenance mark of a node, or removes it if `until` is 0. `others` lists the marked
/// nodes that the caller knew of. Setting a mark is rejected if any further node has one, so that
/// two concurrent callers cannot each stop a node without knowing of the other.
struct SetMaintenance {
  static constexpr int kType = 1055;
  static constexpr std::string_view kName = "SetMaintenance";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  NodeId node{};
  std::int64_t until = 0;
  std::vector<NodeId> others{};
};

}  // namespace almanac::model
