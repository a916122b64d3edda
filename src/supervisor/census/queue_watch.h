// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds hinted handoff that is not delivered. A node's statistics do not say whether a queue is
// empty, so this infers it from the bytes written and read, and from the outcomes of deliveries.
//
// Layer: supervisor/census. No I/O.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Whether the queue has delivered all that it was given, or all that its file has.
[[nodiscard]] bool IsReadToItsEnd(const datanode::Deliveries& queue);

/// The target node and the shard.
using QueueKey = std::pair<NodeId, ShardId>;

/// Tracks the handoff queues of one node. Thread-compatible.
class QueueWatch {
 public:
  /// Sets `pending`, `untried`, `stalled` and `stuck` from the activity's statistics. `lossy` are
  /// the queues that have lost writes.
  void Observe(const CensusReport& report, NodeActivity* activity,
               const std::set<std::pair<NodeId, ShardId>>& lossy = {});
  /// Call it when the node has restarted, which resets its counters but keeps its queues.
  void NoteRestart();

 private:
  struct Queue {
    datanode::Deliveries deliveries{};
    std::optional<Instant> pending_since{};  ///< Unset if the queue is believed to be empty.
    /// When a delivery was last seen to succeed. It is reset when only failures are seen.
    std::optional<Instant> delivered_at{};
    bool is_stalled = false;
    /// The first reading in which it held points for a running target, with no delivery since.
    std::optional<Instant> motionless_since{};
    bool is_stuck = false;
    std::optional<Instant> first_seen{};  ///< In the present incarnation of the sender.

    /// Returns whether the queue certainly holds points.
    bool Update(const datanode::Deliveries& listed, bool is_lossy, Instant now);
  };

  std::map<std::pair<NodeId, ShardId>, Queue> queues_;
  bool has_observed_ = false;
};

}  // namespace almanac::supervisor
