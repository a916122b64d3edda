// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/self_heal.h"

#include <algorithm>
#include <cstddef>

#include "base/go/go_duration.h"

namespace almanac::supervisor::placement {

SelfHealDecision DecideSelfHeal(const std::vector<WatchedNode>& nodes, Duration heal_after,
                                std::optional<Instant> last_outage, Instant now) {
  SelfHealDecision decision;
  if (heal_after <= Duration::zero()) {
    decision.status = "off";
    return decision;
  }
  std::size_t down = 0;
  std::string waiting;
  std::string due;
  for (const WatchedNode& node : nodes) {
    if (!node.down_since) continue;
    ++down;
    const Instant since = std::max(*node.down_since, last_outage.value_or(Instant::min()));
    const bool is_due = now - since >= heal_after;
    if (is_due) decision.heal.push_back(node.id);
    std::string& names = is_due ? due : waiting;
    names += (names.empty() ? "" : ", ") + node.address;
  }
  if (down > 1 && down * 4 > nodes.size()) {
    decision.heal.clear();
    decision.is_outage = true;
    decision.status = "suspended, because " + std::to_string(down) + " of " +
                      std::to_string(nodes.size()) +
                      " data nodes are down; check the network, or run `heal`";
  } else if (!due.empty()) {
    decision.status = "down for more than " + FormatGoDuration(heal_after) + ": " + due;
  } else if (!waiting.empty()) {
    decision.status = "heals after " + FormatGoDuration(heal_after) + " down: " + waiting;
  } else {
    decision.status = "every data node is up";
  }
  return decision;
}

}  // namespace almanac::supervisor::placement
