// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns the data nodes' statistics into their activity: rates, an hour of history, and faults.
//
// Layer: supervisor/census. No I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "supervisor/census/census_report.h"
#include "supervisor/census/queue_watch.h"
#include "supervisor/census/write_watch.h"

namespace almanac::supervisor {

/// When a node was asked for its statistics.
struct CallTiming {
  Instant asked_at;
  WallTime asked;
  WallTime received;
  bool has_new_counters = false;  ///< As PresenceTracker::NoteStatistics() has returned.
};

struct NodeResponse {
  NodeId node;
  datanode::NodeStatistics statistics;
  CallTiming timing;
};

/// Thread-compatible.
class ActivityWatch {
  struct WatchedNode;

 public:
  /// What the watch has read in one term of leadership. The term keeps it.
  using Readings = std::map<NodeId, WatchedNode>;
  /// Gets a node's previous activity or null, its new one, and whether a write has failed between
  /// them. Returns the node's queues that have lost writes.
  using FindLossyQueues =
      std::function<std::set<QueueKey>(const NodeActivity*, const NodeActivity&, bool has_failed)>;

  explicit ActivityWatch(bool is_periodic) : is_periodic_(is_periodic) {}

  /// Processes the result of one request for the node's statistics. `report` says which nodes are
  /// down.
  void Observe(Readings* readings, NodeId node, datanode::NodeStatistics statistics,
               const CallTiming& timing, const CensusReport& report,
               const FindLossyQueues& find_lossy) const;
  /// Sets what the statistics say of each node.
  /// Forgets the nodes that are not in the report.
  void Fill(Readings* readings, CensusReport* report) const;

 private:
  /// Running sums of the counters' increases. Unlike the counters, they survive a restart.
  struct Totals {
    Instant at{};
    std::uint64_t points = 0;
    std::uint64_t failed_writes = 0;
    std::uint64_t queries = 0;
    std::uint64_t query_nanos = 0;
    /// Not a running sum: the points that each shard has stored since the previous response.
    std::map<ShardId, std::uint64_t> new_points{};
  };
  struct WatchedNode {
    std::shared_ptr<const NodeActivity> activity;
    std::string problem;
    bool is_hidden = false;
    bool is_too_large = false;
    std::optional<WallTime> certificate_expiry;  ///< Of its HTTP port.
    WriteWatch writes;
    QueueWatch queues;
    std::deque<Totals> totals;  ///< One entry for each recent response, oldest first.

    /// Returns the number of writes that have failed since the previous response.
    std::uint64_t Count(const model::Cluster& cluster, const CallTiming& timing,
                        NodeActivity* next);
    [[nodiscard]] std::optional<WorkloadRates> Rates() const;
    [[nodiscard]] std::map<ShardId, double> ShardRates() const;
  };

  bool is_periodic_;  ///< The leader reads the statistics periodically.
};

}  // namespace almanac::supervisor
