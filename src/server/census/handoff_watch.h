// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds hinted handoff that does not arrive, from successive listings of the queues. A listing does
// not show whether a queue is empty, only how its deliveries have ended.
//
// Layer: server/census. No I/O.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "base/clock.h"
#include "datanode/handoff.h"
#include "server/census/census_report.h"

namespace almanac::server {

struct HandoffFaults {
  /// Running nodes whose queues cannot be listed, and why.
  std::map<NodeId, std::string> unknown{};
  /// By (sender, running target): the number of queues whose deliveries keep failing.
  std::map<std::pair<NodeId, NodeId>, std::size_t> stalled{};

  [[nodiscard]] bool empty() const { return unknown.empty() && stalled.empty(); }
};

/// Thread-compatible.
class HandoffWatch {
 public:
  /// `listed` has the response of each running node. Forgets the queues that it lacks.
  [[nodiscard]] HandoffFaults Observe(const std::map<NodeId, datanode::HandoffQueues>& listed,
                                      const CensusReport& report, Instant now);

 private:
  struct History {
    datanode::Deliveries deliveries;
    Instant listed_at;
    /// The first and the last listing with new failures, since the last success.
    std::optional<std::pair<Instant, Instant>> failing{};
  };

  std::map<std::tuple<NodeId, NodeId, ShardId>, History> histories_;  ///< Sender, target, shard.
};

}  // namespace almanac::server
