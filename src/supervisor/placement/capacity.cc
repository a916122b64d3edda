// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/capacity.h"

#include "model/conditions/observations.h"
#include "model/placement/placement.h"

namespace almanac::supervisor::placement {

std::optional<std::uint64_t> CapacityOf(const model::Cluster& cluster, NodeId node) {
  return model::DeclaredCapacity(model::PlacementOf(cluster), node);
}

bool IsMarkedFull(const model::Cluster& cluster, NodeId node) {
  return model::ObservationsOf(cluster).Has(node, model::NodeCondition::kFull);
}

std::string CapacityWarning(const std::string& address, std::string_view value) {
  if (ParseCapacity(value)) return "";
  return "the label capacity of " + address + " is \"" + std::string(value) +
         "\", which is no size and is ignored; use a value such as 2TiB or 500GB";
}

}  // namespace almanac::supervisor::placement
