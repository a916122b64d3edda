// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a data node is doing, and whether it works, as successive responses of /debug/vars show.
//
// Layer: server/census. Pure: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "datanode/handoff.h"

namespace almanac::server {

/// How often the leader reads /debug/vars. One response costs a node with 2,000 shards 0.3 s, 6 MB.
inline constexpr std::chrono::seconds kActivityInterval{30};
inline constexpr Duration kHistorySpan = std::chrono::hours(1);

struct WorkloadRates {
  double points = 0;         ///< Stored on this node per second, without `_internal`.
  double failed_writes = 0;  ///< Per second, without the clients' own errors.
  double queries = 0;        ///< Finished per second.
  double query_seconds = 0;  ///< Their mean duration.
};

struct Workload {
  WallTime time;
  std::optional<WorkloadRates> rates{};  ///< Nothing before the second response.
  std::uint64_t series = 0;
  std::uint64_t handoff_bytes = 0;  ///< Of the queues that hold points.
  std::size_t handoff_queues = 0;
};

/// The most specific first.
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
  Duration span{};  ///< The time over which they were counted. Zero: since the node started.
  std::vector<ShardId> shards{};  ///< Those whose writes fail, if the cause lies in shards.
};

/// Immutable once published.
struct NodeActivity {
  Instant asked_at;
  datanode::NodeStatistics statistics{};
  /// The node's clock minus this server's. Zero if the difference is within the call's duration.
  std::optional<Duration> clock_offset{};
  std::optional<Instant> restarted_at{};  ///< When a restart was last noticed.
  Workload workload{};
  std::vector<Workload> history{};  ///< Of the last hour, oldest first. Each has its rates.
  std::optional<WriteFault> write_fault{};
  std::set<std::pair<NodeId, ShardId>> pending{};  ///< Queues that hold points, by target.
  std::map<NodeId, std::size_t> stalled{};         ///< How many of them are overdue, by target.
  bool is_suspect = false;  ///< There may be a fault, so the census reads the statistics sooner.
  /// Points per second of the shards that took writes, over the same time as `workload.rates`.
  std::map<ShardId, double> shard_rates{};
};

}  // namespace almanac::server
