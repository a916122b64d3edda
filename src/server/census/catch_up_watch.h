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
#include <set>

#include "server/census/census_report.h"

namespace almanac::server {

/// After this time, a node that is still catching up gets clients again, so that a rolling restart
/// cannot wait forever. The status continues to warn about the node.
inline constexpr std::chrono::minutes kCatchUpMax{10};

/// Returns whether the node is catching up and returned less than kCatchUpMax ago.
[[nodiscard]] bool IsHeldForCatchUp(const DataNodeReport& node, Instant now);

/// Thread-compatible.
class CatchUpWatch {
 public:
  /// Sets `is_catching_up`, `awaits_queues` and `behind` of each node, from the nodes' activity.
  void Fill(CensusReport* report);

 private:
  /// The hinted handoff that one sender had queued for a node when that node returned.
  struct HandoffBacklog {
    Instant read_at;
    /// For each shard, the value that its queue's `bytes_read` will reach once the backlog is
    /// delivered.
    std::map<ShardId, std::uint64_t> goals{};
  };
  struct Return {
    Instant at;
    /// The nodes whose queues have yet to be read. The set only shrinks, so a node that has caught
    /// up does not become unready again merely because some queues cannot be read.
    std::set<NodeId> awaited{};
    std::map<NodeId, HandoffBacklog> backlogs{};  ///< By sender.
  };

  static void TrackCatchUp(const CensusReport& report, Return& watched, DataNodeReport& node);

  std::map<NodeId, Return> returns_;
};

}  // namespace almanac::server
