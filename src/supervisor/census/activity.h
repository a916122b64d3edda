// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The workload and the faults of a data node, derived from successive responses of /debug/vars.
//
// Layer: supervisor/census. Pure: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "datanode/handoff.h"

namespace almanac::supervisor {

/// How often the leader reads /debug/vars. With 2,000 shards, a response takes 0.3 s and has 6 MB.
inline constexpr std::chrono::seconds kActivityInterval{30};
inline constexpr Duration kHistorySpan = std::chrono::hours(1);

/// For a node whose statistics exceed the limits of datanode/node_statistics.h.
inline constexpr std::string_view kFewerShardsAdvice =
    "drop shards that you no longer need, and use longer shard groups";

struct WorkloadRates {
  double points = 0;         ///< Stored on this node per second, without `_internal`.
  double failed_writes = 0;  ///< Per second, without the clients' own errors.
  double queries = 0;        ///< Finished per second.
  double query_seconds = 0;  ///< The mean duration of those queries.
};

struct Workload {
  WallTime time;
  std::optional<WorkloadRates> rates{};  ///< Rates are known only from the second response on.
  std::uint64_t series = 0;
  std::uint64_t handoff_bytes = 0;  ///< The size of the handoff queues that hold points.
  std::size_t handoff_queues = 0;
};

/// Why a node's writes fail. The most specific cause comes first.
enum class WriteFailure : std::uint8_t {
  kLog,        ///< The write-ahead log cannot be written.
  kCache,      ///< The cache is at its limit.
  kShard,      ///< A shard takes requests and stores none, as when its index cannot be written.
  kNoShard,    ///< The writes reach no shard, as when it cannot be created.
  kTimeout,    ///< The writes that the node coordinates time out.
  kNoHandoff,  ///< Another owner takes no writes, and hinted handoff is disabled.
};

struct WriteFault {
  WriteFailure cause = WriteFailure::kLog;
  std::uint64_t failures = 0;
  /// The time over which `failures` were counted. Zero means since the node started.
  Duration span{};
  /// The shards whose writes fail, if the cause is specific to shards.
  std::vector<ShardId> shards{};
};

/// Immutable once published.
struct NodeActivity {
  Instant asked_at;
  datanode::NodeStatistics statistics{};
  /// The node's clock minus this server's. Zero if the difference is within the call's duration.
  std::optional<Duration> clock_offset{};
  std::optional<Instant> restarted_at{};  ///< When a restart was last noticed.
  Workload workload{};
  /// The samples of the last hour, oldest first. Each has its rates.
  std::vector<Workload> history{};
  std::optional<WriteFault> write_fault{};
  /// The handoff queues that hold points, as pairs of target node and shard.
  std::set<std::pair<NodeId, ShardId>> pending{};
  /// For each target node, the number of pending queues that are overdue.
  std::map<NodeId, std::size_t> stalled{};
  bool is_suspect = false;  ///< There may be a fault, so the census reads the statistics sooner.
  /// The points per second of each shard that took writes, over the same time as `workload.rates`.
  std::map<ShardId, double> shard_rates{};
  /// The queues that were opened with files, and may hold points although they are not `pending`:
  /// their first attempt is still due, or they are being delivered.
  std::set<std::pair<NodeId, ShardId>> untried{};
  /// The pending queues that have stopped delivering to a running target, until they are empty.
  std::set<std::pair<NodeId, ShardId>> stuck{};
};

}  // namespace almanac::supervisor
