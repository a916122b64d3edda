// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When the leader heals without being asked.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::supervisor::placement {

struct WatchedNode {
  NodeId id;
  std::string address;
  std::optional<Instant> down_since = {};  ///< Nothing: it is up.
};

struct SelfHealDecision {
  std::vector<NodeId> heal = {};  ///< The nodes whose replicas to replace now.
  /// Several nodes, and more than a quarter of all, are down. The cause is then more likely the
  /// network, and the copies would overload the remaining nodes.
  bool is_outage = false;
  std::string status = {};  ///< For the operator. Stays the same while the situation does.
};

/// `last_outage` is the last time at which the decision had `is_outage`. Waiting starts again from
/// there, so that the last node to return from an outage is not replaced while it starts.
[[nodiscard]] SelfHealDecision DecideSelfHeal(const std::vector<WatchedNode>& nodes,
                                              Duration heal_after,
                                              std::optional<Instant> last_outage, Instant now);

}  // namespace almanac::supervisor::placement
