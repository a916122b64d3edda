// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Labels and marks of data nodes, which decide where new shards go.
//
// Layer: model. Plain values.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "model/jobs/shard_task.h"

namespace almanac::model {

struct PrivateState;
class Cluster;

inline constexpr std::size_t kLabelsPerNodeMax = 32;
inline constexpr std::size_t kLabelBytesMax = 128;  ///< Of a key, and of a value.

struct Placement {
  std::string zone_label{};        ///< The key of the label that names a node's zone, or empty.
  std::vector<NodeMarks> nodes{};  ///< By rising id; only nodes with a label or a mark.

  /// Empty marks for a node without any.
  [[nodiscard]] const NodeMarks& MarksOf(NodeId node) const;
  /// Empty if no zone label is configured or the node lacks it. Such a node shares no zone.
  [[nodiscard]] std::string_view ZoneOf(NodeId node) const;
  /// Whether any node has NodeMarks::free_bytes.
  [[nodiscard]] bool knows_free_space() const;
};
[[nodiscard]] Digest StateDigest(const Placement& placement);

/// The reference lives as long as the argument.
[[nodiscard]] const Placement& PlacementOf(const PrivateState& state);
[[nodiscard]] const Placement& PlacementOf(const Cluster& cluster);

}  // namespace almanac::model
