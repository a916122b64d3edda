// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/placement/placement.h"

#include <algorithm>
#include <cstdint>

#include "model/cluster.h"

namespace almanac::model {

const NodeMarks& Placement::MarksOf(NodeId node) const {
  static const NodeMarks none;
  const auto found = std::ranges::lower_bound(nodes, node, {}, &NodeMarks::node);
  return found != nodes.end() && found->node == node ? *found : none;
}

std::string_view Placement::ZoneOf(NodeId node) const {
  const std::vector<NodeLabel>& labels = MarksOf(node).labels;
  const auto found = std::ranges::find(labels, zone_label, &NodeLabel::key);
  return found == labels.end() ? std::string_view() : std::string_view(found->value);
}

bool Placement::knows_free_space() const {
  return std::ranges::any_of(nodes, [](const NodeMarks& marks) { return marks.free_bytes > 0; });
}

Digest StateDigest(const Placement& placement) {
  DigestBuilder builder;
  builder.Add(placement.zone_label);
  for (const NodeMarks& marks : placement.nodes) {
    builder.Add(marks.node.value()).Add(marks.labels.size());
    for (const NodeLabel& label : marks.labels) builder.Add(label.key).Add(label.value);
    builder.Add(std::uint64_t{marks.is_draining}).Add(std::uint64_t{marks.has_unknown_copies});
    if (marks.free_bytes > 0 || marks.new_homes > 0)
      builder.Add(marks.free_bytes).Add(marks.new_homes);
  }
  return builder.Finish();
}

const Placement& PlacementOf(const PrivateState& state) {
  static const Placement none;
  return state.placement ? *state.placement : none;
}

const Placement& PlacementOf(const Cluster& cluster) {
  return PlacementOf(cluster.private_state());
}

}  // namespace almanac::model
