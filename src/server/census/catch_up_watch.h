// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that lack the newest points: those of a node that has returned and still waits
// for hinted handoff, those with a stalled queue, and those whose writes fail.
//
// Layer: server/census. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>

#include "server/census/census_report.h"

namespace almanac::server {

/// After this time, a node that is still catching up gets clients again, so that no rollout waits
/// for good. The status keeps its warning.
inline constexpr std::chrono::minutes kCatchUpMax{10};

/// Whether the node is catching up, and has not done so for kCatchUpMax yet.
[[nodiscard]] bool IsHeldForCatchUp(const DataNodeReport& node, Instant now);

/// Thread-compatible.
class CatchUpWatch {
 public:
  /// Sets `is_catching_up`, `awaits_queues` and `behind` of each node, from the nodes' activity.
  void Fill(CensusReport* report);

 private:
  /// What one node had queued for another at that one's return.
  struct Debt {
    Instant read_at;
    /// By shard: its queue's `bytes_read` once those bytes are delivered.
    std::map<ShardId, std::uint64_t> goals{};
  };
  struct Return {
    Instant at;
    std::map<NodeId, Debt> debts{};  ///< By sender.
  };

  static void Follow(const CensusReport& report, Return& watched, DataNodeReport& node);

  std::map<NodeId, Return> returns_;
};

}  // namespace almanac::server
