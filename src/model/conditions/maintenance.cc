// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/maintenance.h"

#include <algorithm>

#include "model/cluster.h"

namespace almanac::model {

Digest StateDigest(const Maintenance& maintenance) {
  DigestBuilder builder;
  for (const MaintenanceMark& mark : maintenance.marks) {
    builder.Add(mark.node.value()).Add(static_cast<std::uint64_t>(mark.until));
  }
  return builder.Finish();
}

const Maintenance& MaintenanceOf(const PrivateState& state) {
  static const Maintenance none;
  return state.maintenance ? *state.maintenance : none;
}

const Maintenance& MaintenanceOf(const Cluster& cluster) {
  return MaintenanceOf(cluster.private_state());
}

bool IsInMaintenance(const Cluster& cluster, NodeId node, WallTime now) {
  return std::ranges::any_of(MaintenanceOf(cluster).marks, [&](const MaintenanceMark& mark) {
    return mark.node == node && now.unix_nanos < mark.until;
  });
}

}  // namespace almanac::model
